import MocraFastPath

/// The patterns of `frontier.include` and `frontier.exclude`, and of their files. Seeds are exempt from them.
struct URLFilter: Sendable, Equatable {
    /// A URL must match one of these, unless there are none.
    private let include: URLPatterns
    private let exclude: URLPatterns
    private var includeLists: WatchedLists<PatternList>?
    private var excludeLists: WatchedLists<PatternList>?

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

    /// Also opens the files of `frontier.include_lists` and `frontier.exclude_lists`.
    init(_ settings: FrontierConfiguration) throws(BlockList.Failure) {
        self.init(include: settings.include, exclude: settings.exclude)
        includeLists = try WatchedLists(settings.includeLists)
        excludeLists = try WatchedLists(settings.excludeLists)
    }

    var isEmpty: Bool { include.isEmpty && exclude.isEmpty && !hasLists }

    /// Whether its patterns can change during the run.
    var hasLists: Bool { includeLists != nil || excludeLists != nil }

    var lists: [WatchedLists<PatternList>] { [includeLists, excludeLists].compactMap(\.self) }

    /// - Parameter spelling: Another spelling of the URL. A pattern may match either.
    func allows(_ url: WebURL, or spelling: WebURL? = nil, onlyExcludes: Bool = false) -> Bool {
        allows(onlyExcludes: onlyExcludes) { patterns in
            patterns.match(url) || spelling.map { patterns.match($0) } == true
        } == true
    }

    /// As `allows`, for the bytes of a URL. Nil if the URL must be parsed.
    func allows(plain url: Span<UInt8>) -> Bool? {
        let bytes = unsafe url.withUnsafeBufferPointer { unsafe Array($0) }
        return allows(onlyExcludes: false) { $0.match(plain: bytes) }
    }

    static func == (left: URLFilter, right: URLFilter) -> Bool {
        left.include.patterns.map(\.description) == right.include.patterns.map(\.description)
            && left.exclude.patterns.map(\.description) == right.exclude.patterns.map(\.description)
            && left.includeLists === right.includeLists && left.excludeLists === right.excludeLists
    }

    /// Nil as soon as `match` cannot tell.
    private func allows(onlyExcludes: Bool, _ match: (URLPatterns) -> Bool?) -> Bool? {
        func matchesAny(_ own: URLPatterns, _ lists: [PatternList]) -> Bool? {
            var result: Bool? = own.isEmpty ? false : match(own)
            for list in lists where result == false { result = match(list.patterns) }
            return result
        }
        let included = includeLists?.current ?? []
        if !onlyExcludes, !include.isEmpty || !included.allSatisfy(\.isEmpty) {
            let isIncluded = matchesAny(include, included)
            guard isIncluded == true else { return isIncluded }
        }
        return matchesAny(exclude, excludeLists?.current ?? []).map(!)
    }
}
