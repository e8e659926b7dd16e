// Which URLs a run may come to, by patterns of its operator. Must not know hosts: those are the scope's.

import MocraFastPath

/// `frontier.include` and `frontier.exclude`. A start goes before them.
struct URLFilter: Sendable, Equatable {
    /// Of several one has to fit; none: every URL does.
    private let include: [TextPattern]
    private let exclude: [TextPattern]

    /// Lets everything pass.
    init() { (include, exclude) = ([], []) }

    /// Of patterns that the configuration has accepted.
    init(include: [String], exclude: [String]) {
        func compiled(_ text: String) -> TextPattern {
            do {
                return try TextPattern(text)
            } catch {
                preconditionFailure("a pattern that was not checked: \(error)")
            }
        }
        self.include = include.map(compiled)
        self.exclude = exclude.map(compiled)
    }

    var isEmpty: Bool { include.isEmpty && exclude.isEmpty }

    func allows(_ url: WebURL, onlyExcludes: Bool = false) -> Bool {
        let text = Array(url.href.utf8)
        // What takes too long to match does not.
        let faults = ExtractionFaults()
        func matches(_ patterns: [TextPattern]) -> Bool {
            patterns.contains { !TextMatches($0, in: [text], faults: faults).isEmpty }
        }
        return (onlyExcludes || include.isEmpty || matches(include)) && !matches(exclude)
    }

    static func == (left: URLFilter, right: URLFilter) -> Bool {
        left.include.map(\.description) == right.include.map(\.description)
            && left.exclude.map(\.description) == right.exclude.map(\.description)
    }
}
