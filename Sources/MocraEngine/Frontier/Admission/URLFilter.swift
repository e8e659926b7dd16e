import MocraFastPath

/// The patterns of `frontier.include` and `frontier.exclude`. Seeds are exempt from them.
struct URLFilter: Sendable, Equatable {
    /// A URL must match one of these, unless there are none.
    private let include: URLPatterns
    private let exclude: URLPatterns

    /// A filter that allows every URL.
    init() { (include, exclude) = (URLPatterns([]), URLPatterns([])) }

    /// The patterns must have passed the configuration's validation.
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

    /// As `allows`, for the bytes of a URL. Nil if the URL must be parsed.
    func allows(plain url: Span<UInt8>) -> Bool? {
        let bytes = unsafe url.withUnsafeBufferPointer { unsafe Array($0) }
        guard let isIncluded = include.isEmpty ? true : include.match(plain: bytes) else { return nil }
        return isIncluded ? exclude.match(plain: bytes).map(!) : false
    }

    static func == (left: URLFilter, right: URLFilter) -> Bool {
        left.include.patterns.map(\.description) == right.include.patterns.map(\.description)
            && left.exclude.patterns.map(\.description) == right.exclude.patterns.map(\.description)
    }
}
