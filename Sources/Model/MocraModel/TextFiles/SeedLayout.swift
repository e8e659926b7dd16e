// Infers a seed list's delimiter, header and URL column from its first rows.

/// Where the URLs are in a seed list.
struct SeedLayout {
    /// Nil for one URL per line.
    let delimiter: UInt8?
    private(set) var column = 0
    /// Whether the user has named `column`.
    private(set) var isChosen: Bool = false
    private(set) var rankColumn: Int?
    /// Whether the column has host names with their labels reversed, as Common Crawl's rankings do.
    private(set) var isReversed: Bool = false
    /// Line number of the header row; 0 without one.
    private(set) var headerLine = 0
    private(set) var header: [String] = []
    /// Describes a guess that the user should check.
    private(set) var warning: String?
    /// Names the columns if several have URLs, and the user has chosen none.
    private(set) var columnNotice: String?

    /// Sampled rows that contain a URL.
    private let data: [DelimitedRows.Row]

    private static let sampleRows = 200
    /// Usual names of a URL column.
    private static let names = [
        "url", "uri", "loc", "link", "href", "seed", "address", "website", "homepage", "page", "origin",
        "domain", "site", "hostname", "host",
    ]

    static func detect(in lines: LineCursor, name: String) -> SeedLayout {
        let isNamedTable = [".csv", ".tsv"].contains { name.lowercased().hasSuffix($0) }
        let candidates = "\t;,|".utf8.map { SeedLayout(lines, delimiter: $0) }
        var plain = SeedLayout(lines, delimiter: nil)
        var start = lines
        let firstLine = start.popFirst()?.text ?? ""
        let tables = candidates.filter {
            $0.isEvidentTable || firstLine.utf8.elementsEqual("sep=".utf8 + [$0.delimiter ?? 0])
        }
        if let best = tables.max(by: { $0.score < $1.score }) { return best }
        // An export without rows still has its header.
        if let empty = candidates.first(where: { $0.header.count > 1 && !$0.hasURLs }) { return empty }
        // Commas and semicolons are legal in URLs, so only the file name can decide what remains.
        guard plain.header.isEmpty, var best = candidates.max(by: { $0.score < $1.score }),
            best.splitRows * 2 > best.data.count
        else { return plain }
        if isNamedTable, best.delimiter == UInt8(ascii: ",") { return best }
        // A comma-separated file leaves semicolons and bars in URL parameters unquoted.
        let splitsParameters = best.data.allSatisfy { row in
            row.cells.count == 1 || row.cells[0].contains("?") || row.cells[1].contains("=")
        }
        if isNamedTable, !splitsParameters {
            best.warning = "each line was split into columns; if the lines are whole URLs, add the header url"
            return best
        }
        if best.splitRows == best.data.count {
            plain.warning =
                "each line was read as one URL, including its commas or other separators; if the file is a"
                + " table, add a header row such as url,name"
        }
        return plain
    }

    private init(_ lines: LineCursor, delimiter: UInt8?) {
        self.delimiter = delimiter
        let rows = Array(DelimitedRows(lines: lines, delimiter: delimiter).prefix(Self.sampleRows))
        if let first = rows.first, let index = first.cells.firstIndex(where: Self.namesReversedHosts) {
            data = Array(rows.dropFirst())
            (headerLine, header) = (first.line.number, first.cells)
            column = index
            isReversed = true
            rankColumn = header.firstIndex(where: RankReader.isRankName)
            return
        }
        data = rows.filter { $0.cells.contains(where: SeedList.looksLikeURL) }
        var counts: [Int: Int] = [:]
        for row in data {
            for (index, cell) in row.cells.enumerated() where SeedList.looksLikeURL(cell) {
                counts[index, default: 0] += cell.contains("://") ? 2 : 1
            }
        }
        let firstData = data.first?.line.number ?? .max
        let preamble = rows.prefix { $0.line.number < firstData }.filter { !$0.line.text.contains("://") }
        let named = preamble.last { $0.cells.contains { Self.rank(ofName: $0) == .exact } }
        let width = data.first?.cells.count ?? 0
        let wide = preamble.filter { width > 1 && $0.cells.count >= width }
        // Rows without a URL may follow the header, so its name for the URL column identifies it.
        let names = { (row: DelimitedRows.Row, match: NameMatch) -> Bool in
            row.cells.indices.contains { counts[$0] != nil && Self.rank(ofName: row.cells[$0]) == match }
        }
        let evident =
            wide.last { names($0, .exact) } ?? wide.first { names($0, .partial) && !$0.cells.contains("") }
        if let row = evident ?? wide.last ?? named {
            (headerLine, header) = (row.line.number, row.cells)
        }
        chooseColumn(counts)
        rankColumn = header.firstIndex(where: RankReader.isRankName)
        // Published rankings have no header: 1,example.org
        if header.isEmpty, column == 1, data.allSatisfy({ $0.cells.count == 2 }),
            RankReader.isRanking(data.map { String($0.cells[0].drop { $0 == "#" }) })
        {
            rankColumn = 0
        }
    }

    private static func namesReversedHosts(_ cell: String) -> Bool {
        cell.drop { $0 == "#" }.lowercased() == "host_rev"
    }

    /// A cell of the URL column in its usual form.
    func url(in cell: String) -> String {
        isReversed ? cell.split(separator: ".").reversed().joined(separator: ".") : cell
    }

    enum NameMatch: Comparable {
        case exact, partial, unrelated
    }

    /// How well a name suits the column with the URLs to fetch.
    static func preference(forName name: String) -> NameMatch {
        // A report's domain column only summarises its page URLs.
        ["domain", "host"].contains(name.lowercased()) ? .partial : rank(ofName: name)
    }

    private static func rank(ofName name: String) -> NameMatch {
        let words = name.lowercased().split { !$0.isLetter }
        guard words.contains(where: { word in names.contains { word == $0 || word == $0 + "s" } }) else {
            return .unrelated
        }
        return words.count == 1 ? .exact : .partial
    }

    /// - Parameter counts: URL-like cells per column, with full URLs weighted above bare domains.
    private mutating func chooseColumn(_ counts: [Int: Int]) {
        let header = header
        let ranked = counts.map { index, count -> (NameMatch, Int, Int) in
            (Self.preference(forName: index < header.count ? header[index] : ""), -count, index)
        }.sorted(by: <)
        guard let best = ranked.first else { return }
        column = best.2
        let named = ranked.first { $0.2 < header.count && header[$0.2].lowercased() == "url" }
        if let named { column = named.2 }
        // Beside a column that is named url, a domain or a name with a dot is no serious candidate.
        let isCandidate = { (cell: String) in
            SeedList.looksLikeURL(cell) && (named == nil || cell.contains("://"))
        }
        let others = data.filter { column < $0.cells.count && SeedList.looksLikeURL($0.cells[column]) }
            .flatMap { row in row.cells.indices.filter { isCandidate(row.cells[$0]) } }
        columnNotice = Self.notice(
            using: name(ofColumn: column), among: Set(others).union([column]).sorted().map(name(ofColumn:)))
    }

    /// Nil if there is no other choice.
    static func notice(using chosen: String, among names: [String]) -> String? {
        guard names.count > 1 else { return nil }
        return "several columns contain URLs (\(listed(names))); using \(HumanText.printable(chosen)):"
            + " choose another with --url-column"
    }

    static func problem(choosing name: String, among names: [String]) -> String {
        "it has no column \(HumanText.printable(name))"
            + (names.isEmpty ? "" : "; its columns are \(listed(names))")
    }

    private static func listed(_ names: [String]) -> String {
        names.prefix(20).map { HumanText.printable($0, charactersMax: 40) }.joined(separator: ", ")
            + (names.count > 20 ? ", …" : "")
    }

    /// Takes the column that the user has named or numbered. Returns why that is impossible, or nil.
    mutating func choose(_ name: String) -> String? {
        let names: [String] = (0..<width).map(self.name(ofColumn:))
        guard
            let index = names.firstIndex(of: name) ?? names.firstIndex(where: {
                $0.lowercased() == name.lowercased()
            })
                ?? Int(name).flatMap({ (1..<width + 1).contains($0) ? $0 - 1 : nil })
        else { return width == 0 ? nil : Self.problem(choosing: name, among: names) }
        isReversed = Self.namesReversedHosts(names[index])
        column = index
        columnNotice = nil
        isChosen = true
        return nil
    }

    var shape: DelimitedRows.Shape? {
        guard let delimiter, let row = data.first(where: { column < $0.cells.count }) else { return nil }
        let keys: [String] = data.filter { !$0.line.isBlankOrComment && !$0.cells[0].isEmpty }
            .map { $0.cells[0] }
        return DelimitedRows.Shape(
            headerLine: headerLine, width: width, urlColumn: column,
            isPadded: DelimitedRows.isPadded(row.cells[column], in: row, delimiter: delimiter),
            isNumbered: column > 0 && keys.contains { $0.contains(where: \.isNumber) }
                && keys.allSatisfy { DelimitedRows.mayBeNumber($0.utf8) })
    }

    private var width: Int { header.isEmpty ? data.map(\.cells.count).max() ?? 0 : header.count }

    private func name(ofColumn index: Int) -> String {
        index < header.count && !header[index].isEmpty ? header[index] : "\(index + 1)"
    }

    /// The names that an input gives the first columns, and an empty one for the URL's. An unnamed column is
    /// named by its number, and a repeated name gets the number as a suffix.
    func names(ofColumns count: Int, except urlColumn: Int) -> [String] {
        var known: Set<String> = []
        return (0..<count).map { index in
            guard index != urlColumn else { return "" }
            var name: String = self.name(ofColumn: index)
            while !known.insert(name).inserted { name += "_\(index + 1)" }
            return name
        }
    }

    var hasURLs: Bool { !data.isEmpty }

    /// Whether the header might as well be a row without a URL.
    var isHeaderDoubtful: Bool {
        !isChosen && (column >= header.count || Self.rank(ofName: header[column]) == .unrelated)
    }

    private var splitRows: Int { data.count { $0.cells.count > 1 } }

    private var score: Int { splitRows * 2 + (header.count > 1 ? 1 : 0) }

    /// Whether the rows cannot be whole URLs that happen to contain the delimiter.
    private var isEvidentTable: Bool {
        guard splitRows > 0 else { return false }
        if delimiter == 0x09 || header.count > 1 && splitRows * 2 > data.count { return true }
        let evident = data.count { row in
            guard row.cells.count > 1 else { return false }
            let first = row.cells[0]
            let afterScheme = first[(first.firstRange(of: "://")?.upperBound ?? first.startIndex)...]
            return !SeedList.looksLikeURL(first) || !afterScheme.contains { "/?#".contains($0) }
                || row.line.text.first == "\"" || row.line.text.last == "\""
        }
        return evident * 2 > data.count || evident > 0 && splitRows == data.count
    }
}
