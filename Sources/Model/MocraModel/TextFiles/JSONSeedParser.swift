import MocraFastPath

/// Reads a seed list in JSON or JSON Lines, whose entries are URLs, objects or rows.
struct JSONSeedParser: SeedRows {
    private struct Row {
        /// Its line, or its position in an array. It always exceeds that of the row before.
        let number: Int
        let isInArray: Bool
        let value: Result<JSONNode, SeedList.InvalidURL>

        var place: String { "\(isInArray ? "entry" : "line") \(number)" }
    }

    private static let sampleRows: Int = 200
    /// Longer members are left out of an input, whose row has a limit.
    private static let cellBytesMax: Int = 2 << 10

    private(set) var columnProblem: String?
    /// Shared by all entries, which are never queried.
    private let faults: ExtractionFaults = ExtractionFaults()
    private var entries: JSONEntries
    private var layout: JSONSeedLayout = JSONSeedLayout([])
    /// The rest of a list that an object contains.
    private var listed: ArraySlice<JSONNode> = []
    private var number: Int = 0
    private(set) var invalidRows: RowProblems = RowProblems()
    private var longMember: String?
    private var unreadList: String?
    private var hasInvalidBytes: Bool = false
    private var ranks: RankReader = RankReader()

    /// - Parameter text: The start of the list, which decides its layout.
    init(_ text: [UInt8], isLast: Bool, column: String?) {
        entries = JSONEntries(text, isLast: isLast)
        var (trial, sample) = (self, [JSONNode]())
        for _ in 0..<Self.sampleRows {
            guard let row = trial.nextRow() else { break }
            if case .success(let value) = row.value { sample.append(value) }
        }
        layout = JSONSeedLayout(sample)
        if let column, !sample.isEmpty { columnProblem = layout.choose(column) }
        if sample.count == 1 { unreadList = JSONSeedLayout.unreadList(in: sample[0]) }
    }

    var remainingCount: Int { entries.remainingCount + listed.count }
    var sampleHasURLs: Bool { layout.hasURLs }
    var endedInQuotes: Bool { false }

    var warnings: [String] {
        let long = longMember.map {
            "input_columns leaves out values longer than \(HumanText.bytes(Self.cellBytesMax)), such as"
                + " that of \(HumanText.printable($0))"
        }
        let unread: String? = unreadList.map { name in
            "the entry has a URL of its own, so those in \(HumanText.printable(name)) are not read;"
                + " to use them, make that array the whole file"
        }
        let all: [String?] = [
            layout.warning, long, unread, ranks.warning, hasInvalidBytes ? SeedList.encodingWarning : nil,
        ]
        return all.compactMap(\.self)
    }

    mutating func append(_ text: [UInt8], isLast: Bool) { entries.append(text, isLast: isLast) }

    mutating func parseRow() -> Seed? {
        guard let row = nextRow() else { return nil }
        do throws(SeedList.InvalidURL) {
            let entry = try row.value.get()
            let text = try url(in: entry).text
            var seed = Seed(try SeedList.url(inCell: text), writtenAs: text)
            if let rank = layout.rank(in: entry) {
                seed.rank = ranks.read(rank.text, isJSONNumber: rank.kind != .string, at: row.place)
            }
            return seed
        } catch {
            invalidRows.add(error, at: row.place)
            return nil
        }
    }

    mutating func parseInput() -> ListInput? {
        guard let row = nextRow() else { return nil }
        do throws(SeedList.InvalidURL) {
            let entry = try row.value.get()
            let (text, member) = try url(in: entry)
            return ListInput(text, line: row.number, columns: columns(of: entry, except: member))
        } catch {
            let columns = (try? row.value.get()).flatMap { self.columns(of: $0, except: nil) }
            return ListInput("", line: row.number, columns: columns, problem: error.message)
        }
    }

    private func url(in entry: JSONNode) throws(SeedList.InvalidURL) -> (text: String, member: String?) {
        guard case (var text, let member)? = layout.url(in: entry) else {
            throw SeedList.InvalidURL(message: "the JSON value has no URL")
        }
        text.trim()
        return (text, member)
    }

    /// The other members as a table would have them: as text, and empty if they are null or missing.
    private mutating func columns(of entry: JSONNode, except url: String?) -> [(name: String, cell: String)]?
    {
        let members = JSONSeedLayout.members(of: entry)
        guard !members.isEmpty else { return nil }
        var cells: [(name: String, cell: String?)] = layout.names.map { ($0, nil) }
        var added: [String: Int] = [:]
        for (index, (name, value)) in members.enumerated() where name != url {
            let place: Int = layout.place(of: name, expectedAt: index) ?? added[name] ?? cells.count
            if place == cells.count {
                added[name] = place
                cells.append((name, nil))
            }
            guard !value.isNull else { continue }
            let text = value.text
            if text.utf8.count <= Self.cellBytesMax {
                cells[place].cell = text
            } else {
                longMember = longMember ?? name
            }
        }
        let usual: String? = layout.path.flatMap { $0.count == 1 ? $0[0] : nil }
        var columns: [(name: String, cell: String)] = []
        columns.reserveCapacity(cells.count)
        for (name, cell) in cells where name != url && (cell != nil || name != usual) {
            columns.append((name, cell ?? ""))
        }
        return columns.isEmpty ? nil : columns
    }

    private mutating func nextRow() -> Row? {
        if let value = listed.popFirst() {
            number += 1
            return Row(number: number, isInArray: true, value: .success(value))
        }
        guard let entry = entries.next() else { return nil }
        let value = Result { () throws(SeedList.InvalidURL) in try parse(entry) }
        if entry.line != nil, let list = (try? value.get()).flatMap(JSONSeedLayout.list) {
            listed = list[...]
            return nextRow()
        }
        number = max(number + 1, entry.line ?? 0)
        return Row(number: number, isInArray: entry.line == nil, value: value)
    }

    private mutating func parse(_ entry: JSONEntries.Entry) throws(SeedList.InvalidURL) -> JSONNode {
        if let problem = entry.problem { throw SeedList.InvalidURL(message: problem) }
        var bytes: ArraySlice<UInt8> = entry.bytes
        if (try? UTF8Span(validating: entry.bytes.span)) == nil {
            hasInvalidBytes = true
            bytes = ArraySlice(String(decoding: bytes, as: UTF8.self).utf8)
        }
        guard let document = try? JSONDocument(bytes.span, faults: faults) else {
            throw SeedList.InvalidURL(message: "the text is not valid JSON")
        }
        return document.root
    }
}
