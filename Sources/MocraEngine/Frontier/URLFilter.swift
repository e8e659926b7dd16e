// Which URLs a run may come to, by patterns of its operator. Must not know hosts: those are the scope's.

import MocraFastPath

/// `frontier.include` and `frontier.exclude`. A start goes before them.
struct URLFilter: Sendable, Equatable {
    /// Of several one has to fit; none: every URL does.
    private let include: URLPatterns
    private let exclude: URLPatterns

    /// Lets everything pass.
    init() { (include, exclude) = (URLPatterns([]), URLPatterns([])) }

    /// Of patterns that the configuration has accepted.
    init(include: [String], exclude: [String]) {
        func compiled(_ text: String) -> TextPattern {
            do {
                return try TextPattern(text)
            } catch {
                preconditionFailure("a pattern that was not checked: \(error)")
            }
        }
        self.include = URLPatterns(include.map(compiled))
        self.exclude = URLPatterns(exclude.map(compiled))
    }

    var isEmpty: Bool { include.isEmpty && exclude.isEmpty }

    func allows(_ url: WebURL, onlyExcludes: Bool = false) -> Bool {
        (onlyExcludes || include.isEmpty || include.match(url)) && !exclude.match(url)
    }

    static func == (left: URLFilter, right: URLFilter) -> Bool {
        left.include.patterns.map(\.description) == right.include.patterns.map(\.description)
            && left.exclude.patterns.map(\.description) == right.exclude.patterns.map(\.description)
    }
}
