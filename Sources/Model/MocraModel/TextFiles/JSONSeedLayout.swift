/// Which member of a JSON list's entries has their URL.
struct JSONSeedLayout {
    /// A member's name, or that of an object and its member. An array's elements go by their position.
    typealias Path = [String]

    /// Nil if the sampled entries are strings, or have no URL.
    private(set) var path: Path?
    /// The names of the sampled entries' members, in the order of their first appearance.
    private(set) var names: [String] = []
    /// The index of each of `names`.
    private var places: [String: Int] = [:]
    /// Describes a guess that the user should check.
    private(set) var warning: String?
    let hasURLs: Bool
    /// The members that have a URL in some sampled entry.
    private var candidates: [Path] = []
    /// Whether the user has named `path`.
    private var isChosen: Bool = false
    /// The usual name is the default, since the sampled entries may all lack a rank.
    private var rankPath: Path = ["rank"]

    private static let namesMax: Int = 200

    init(_ sample: [JSONNode]) {
        var paths: [Path] = []
        var counts: [Path: Int] = [:]
        for entry in sample {
            for (name, _) in Self.members(of: entry) where names.count < Self.namesMax {
                guard places[name] == nil else { continue }
                places[name] = names.count
                names.append(name)
            }
            for path in Self.urlPaths(in: entry) {
                if counts[path] == nil { paths.append(path) }
                counts[path, default: 0] += 1
            }
        }
        hasURLs = !paths.isEmpty || sample.contains(where: Self.isURL)
        func rank(_ path: Path) -> (SeedLayout.NameMatch, Int, Int, Int) {
            let name = path[path.count - 1]
            let isPlain = name.lowercased() == "url"
            return (
                SeedLayout.preference(forName: name), path.count, isPlain ? 0 : 1, -counts[path, default: 0]
            )
        }
        path = paths.min { rank($0) < rank($1) }
        candidates = paths
        // Beside a member that is named url, a domain or a name with a dot is no serious candidate.
        let serious = paths.filter { other in
            other == path || path?.last?.lowercased() != "url"
                || sample.contains { Self.value(at: other, in: $0)?.text.contains("://") == true }
        }
        warning = path.flatMap { SeedLayout.notice(using: Self.name(of: $0), among: serious.map(Self.name)) }
        if let name = names.first(where: RankReader.isRankName) {
            rankPath = [name]
        } else if path == ["2"], names.count == 2,
            RankReader.isRanking(sample.compactMap { $0.elements.first?.text })
        {
            rankPath = ["1"]
        }
    }

    /// As `SeedLayout.choose`. A member of an inner object is named like `metadata.url`.
    mutating func choose(_ name: String) -> String? {
        let all: [Path] = names.map { [$0] } + candidates.filter { $0.count > 1 }
        guard
            let chosen = all.first(where: { Self.name(of: $0) == name })
                ?? all.first(where: { Self.name(of: $0).lowercased() == name.lowercased() })
        else { return SeedLayout.problem(choosing: name, among: all.map(Self.name)) }
        path = chosen
        warning = nil
        isChosen = true
        return nil
    }

    private static func name(of path: Path) -> String { path.joined(separator: ".") }

    /// The index of a name in `names`. Most entries have their members in that order.
    func place(of name: String, expectedAt index: Int) -> Int? {
        index < names.count && names[index] == name ? index : places[name]
    }

    func rank(in entry: JSONNode) -> JSONNode? { Self.value(at: rankPath, in: entry) }

    /// An entry's URL, and the top-level member that has it. Nil if it has none.
    func url(in entry: JSONNode) -> (text: String, member: String?)? {
        if entry.kind == .string { return (entry.text, nil) }
        // Entries may differ, or the sample may have had none with a URL.
        let own: JSONNode? = path.flatMap { Self.value(at: $0, in: entry) }
        guard let path = own == nil ? otherPath(in: entry) : path,
            let value = own ?? Self.value(at: path, in: entry), !value.isNull
        else { return nil }
        return (value.text, path.count == 1 ? path[0] : nil)
    }

    /// The path of the URL in an entry that has no member at `path`, or nil. If the list has a `path`, only a
    /// name such as `url` or `link` qualifies, so that a logo or feed is not taken for the page.
    private func otherPath(in entry: JSONNode) -> Path? {
        guard !isChosen, let other = JSONSeedLayout([entry]).path else { return nil }
        return path == nil || Self.isURLName(other[other.count - 1]) ? other : nil
    }

    /// The list inside an object such as `{"urls": […]}`. Nil for an object that has a URL of its own.
    static func list(in object: JSONNode) -> [JSONNode]? {
        guard object.kind == .object, object.hasArray else { return nil }
        var lists = urlArrays(in: object)
        guard !lists.isEmpty else { return nil }
        let paths: [Path] = urlPaths(in: object)
        let hasOwn: Bool = paths.contains { path in
            path.count == 1 ? SeedLayout.preference(forName: path[0]) != .unrelated : isURLName(path[1])
        }
        let hasNull: Bool = members(of: object).contains { $0.value.isNull && isURLName($0.name) }
        guard !hasOwn, !hasNull else { return nil }
        // Beside a URL under any name, an array of strings such as `images` belongs to a record.
        if !paths.isEmpty { lists.removeAll { !isURLName($0.name) && !hasObjects($0.value) } }
        return lists.isEmpty ? nil : lists.flatMap { $0.value.elements }
    }

    /// The name of a record's array of entries with URLs, which may be the list that the user means.
    static func unreadList(in record: JSONNode) -> String? {
        urlArrays(in: record).first { hasObjects($0.value) }?.name
    }

    private static func urlArrays(in object: JSONNode) -> [(name: String, value: JSONNode)] {
        members(of: object).filter { _, value in
            value.kind == .array && value.elements.contains { isURL($0) || !urlPaths(in: $0).isEmpty }
        }
    }

    private static func hasObjects(_ array: JSONNode) -> Bool {
        array.elements.contains { $0.kind == .object }
    }

    private static func isURLName(_ name: String) -> Bool { SeedLayout.preference(forName: name) == .exact }

    static func members(of entry: JSONNode) -> [(name: String, value: JSONNode)] {
        entry.kind == .object ? entry.members : entry.elements.enumerated().map { ("\($0 + 1)", $1) }
    }

    private static func value(at path: Path, in entry: JSONNode) -> JSONNode? {
        path.reduce(entry) { (node: JSONNode?, name) in
            guard let node, node.kind == .array else { return node?[name] }
            return members(of: node).first { $0.name == name }?.value
        }
    }

    private static func urlPaths(in entry: JSONNode) -> [Path] {
        members(of: entry).flatMap { name, value -> [Path] in
            guard value.kind == .object else { return isURL(value) ? [[name]] : [] }
            return members(of: value).filter { isURL($0.value) }.map { [name, $0.name] }
        }
    }

    private static func isURL(_ value: JSONNode) -> Bool {
        value.kind == .string && SeedList.looksLikeURL(String(value.text.prefix(2_048)[...].trimmed))
    }
}
