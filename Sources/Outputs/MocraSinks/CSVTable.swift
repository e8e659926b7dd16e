import MocraJSON

/// Which columns a table has.
public enum CSVColumns: Sendable, Equatable {
    /// Exactly these; other fields of items are left out.
    case only([String])
    /// These columns, then `_other`, which holds an item's remaining fields as a JSON object.
    case atLeast([String])
    /// The fields of the first items, then `_other`.
    case ofFirstItems

    /// A column for each field that modules declare. If a module's fields are nil, the first items decide.
    package init(declared fields: [[String]?]) {
        var seen: Set<String> = [CSVTable.restName]
        let names = fields.flatMap { $0 ?? [] }.filter { seen.insert($0).inserted }
        self = names.isEmpty || fields.contains { $0 == nil } ? .ofFirstItems : .atLeast(names)
    }
}

/// Converts items to CSV rows (RFC 4180), or to rows with tabs, which are quoted alike.
///
/// Shape: strings are written as text, and other values as JSON. Null and missing fields are empty, and an
/// empty string is `""`.
package struct CSVTable: Sendable {
    /// The column for fields that have none of their own.
    static let restName = "_other"
    /// The number of items to collect before inferring the columns.
    static let firstItemsMax = 100

    package enum Separator: UInt8, Sendable {
        case comma = 0x2C
        case tab = 0x09

        init(path: String) {
            let name = path.lowercased().dropLast(OutputCompression(path: path).suffix.count)
            self = name.hasSuffix(".tsv") ? .tab : .comma
        }
    }

    /// An item or header that does not fit the table.
    package struct Fault: Error, Equatable {
        package let reason: String
    }

    /// The column names, excluding `_other`. Nil until they are known.
    package private(set) var names: [String]?
    /// Whether there is an `_other` column.
    let takesRest: Bool
    package var escaping = FormulaEscaping.formulas
    private var separator: Separator
    /// The bytes of the column names, for matching against items.
    private var keys: [[UInt8]] = []
    /// Items held until the columns are known.
    private var held: [UInt8] = []
    private var heldCount = 0

    package init(_ columns: CSVColumns, separator: Separator = .comma) {
        self.separator = separator
        switch columns {
        case .only(let names):
            takesRest = false
            set(names)
        case .atLeast(let names):
            takesRest = true
            set(names)
        case .ofFirstItems: takesRest = true
        }
    }

    private mutating func set(_ names: [String]) {
        self.names = names
        keys = names.map { Array($0.utf8) }
    }

    // MARK: The header

    /// The first row; nil while the columns are not known.
    package var header: [UInt8]? {
        guard let names else { return nil }
        var row: [UInt8] = []
        for (index, name) in (names + (takesRest ? [Self.restName] : [])).enumerated() {
            if index > 0 { row.append(separator.rawValue) }
            let text = Array(name.utf8)
            append(text: text.span, to: &row)
        }
        endLine(&row)
        return row
    }

    /// Adopts the header row at the start of an existing file.
    ///
    /// Errors: `Fault` if it is incomplete, differs from fixed columns, or lacks a required `_other` column.
    mutating func adopt(firstRowOf text: some Collection<UInt8>) throws(Fault) {
        guard let header = Self.fields(ofFirstRow: text, separator: separator) else {
            throw Fault(reason: "its header row cannot be read")
        }
        do throws(Fault) {
            try adopt(header)
        } catch {
            // A file that was begun with commas keeps them, whatever its name is.
            guard let header = Self.fields(ofFirstRow: text), (try? adopt(header)) != nil else { throw error }
            separator = .comma
        }
    }

    mutating func adopt(_ header: [String]) throws(Fault) {
        let header = header.map { name in
            let isEscaped = name.first == "'" && escaping.applies(to: Array(name.utf8.dropFirst()))
            return isEscaped ? String(name.dropFirst()) : name
        }
        let found = header.joined(separator: ",")
        if takesRest {
            guard header.last == Self.restName else {
                throw Fault(reason: "it has the columns \(found), but no _other column")
            }
            set(header.dropLast())
        } else if let names, names != header {
            throw Fault(reason: "it has the columns \(found)")
        }
    }

    /// Parses the first CSV row. Returns nil if it is incomplete.
    static func fields(ofFirstRow text: some Collection<UInt8>, separator: Separator = .comma) -> [String]? {
        var fields: [String] = []
        var field: [UInt8] = []
        var isQuoted = false
        var bytes = text.makeIterator()
        var next = bytes.next()
        while let byte = next {
            next = bytes.next()
            switch byte {
            case UInt8(ascii: "\"") where isQuoted && next == byte:
                field.append(byte)
                next = bytes.next()
            case UInt8(ascii: "\""): isQuoted.toggle()
            case separator.rawValue where !isQuoted:
                fields.append(String(decoding: field, as: UTF8.self))
                field = []
            case UInt8(ascii: "\n") where !isQuoted:
                if field.last == UInt8(ascii: "\r") { field.removeLast() }
                return fields + [String(decoding: field, as: UTF8.self)]
            default: field.append(byte)
            }
        }
        return nil
    }

    // MARK: Rows

    /// Converts JSON Lines to rows. Returns nothing while items are held to infer the columns.
    package mutating func rows(_ lines: [UInt8]) throws(Fault) -> [UInt8] {
        guard names == nil else { return try self.rows(of: lines) }
        held += lines
        heldCount += lines.count { $0 == UInt8(ascii: "\n") }
        return heldCount < Self.firstItemsMax ? [] : try decide()
    }

    /// Infers the columns from the held items, and returns their rows.
    package mutating func decide() throws(Fault) -> [UInt8] {
        guard names == nil, !held.isEmpty else { return [] }
        var found: [String] = []
        var known: Set<String> = [Self.restName]
        let lines = held
        held = []
        try Self.forEachItem(in: lines) { line, index in
            index.forEachMember { name, _ in
                let text = String(
                    decoding: JSONString.unescaped(line.extracting(name.content)), as: UTF8.self)
                if known.insert(text).inserted { found.append(text) }
            }
        }
        set(found)
        return try rows(of: lines)
    }

    private func rows(of lines: [UInt8]) throws(Fault) -> [UInt8] {
        var rows: [UInt8] = []
        rows.reserveCapacity(lines.count)
        var cells = [Int?](repeating: nil, count: keys.count)
        try Self.forEachItem(in: lines) { append($0, $1, &cells, to: &rows) }
        return rows
    }

    private static func forEachItem(
        in lines: [UInt8], _ body: (Span<UInt8>, borrowing JSONIndex) -> Void
    ) throws(Fault) {
        var index = JSONIndex()
        var start = 0
        while let end = lines.span.offset(of: UInt8(ascii: "\n"), from: start) {
            let line = lines.span.extracting(start..<end)
            guard index.parseObject(line) else {
                throw Fault(reason: "CSV output requires each item to be a JSON object")
            }
            body(line, index)
            start = end + 1
        }
    }

    /// Appends one item's row. `cells` is scratch space, for the node of each column.
    private func append(
        _ line: Span<UInt8>, _ index: borrowing JSONIndex, _ cells: inout [Int?], to rows: inout [UInt8]
    ) {
        for column in cells.indices { cells[column] = nil }
        var rest: [UInt8] = []
        // Items usually have their fields in the same order, so try the next column first.
        var expected = 0
        index.forEachMember { name, value in
            if let column = line.withMeaning(of: name, { column(of: $0, expected) }), cells[column] == nil {
                cells[column] = value
                expected = column + 1
            } else if takesRest {
                rest.append(rest.isEmpty ? UInt8(ascii: "{") : UInt8(ascii: ","))
                Self.copy(line.extracting(name.source), to: &rest)
                rest.append(UInt8(ascii: ":"))
                Self.copy(line.extracting(index[value].source), to: &rest)
            }
        }
        let start = rows.count
        for (column, cell) in cells.enumerated() {
            if column > 0 { rows.append(separator.rawValue) }
            if let cell { append(index[cell], of: line, to: &rows) }
        }
        if takesRest {
            if !cells.isEmpty { rows.append(separator.rawValue) }
            if !rest.isEmpty {
                let object = rest + [UInt8(ascii: "}")]
                append(object.span, to: &rows)
            }
        }
        // A row with one empty field would be a blank line, which many readers skip.
        if rows.count == start { rows += Array("\"\"".utf8) }
        endLine(&rows)
    }

    private func column(of name: Span<UInt8>, _ expected: Int) -> Int? {
        if expected < keys.count, Self.isSame(keys[expected], name) { return expected }
        return keys.firstIndex { Self.isSame($0, name) }
    }

    private func append(_ value: JSONIndex.Node, of line: Span<UInt8>, to rows: inout [UInt8]) {
        guard value.kind != .null else { return }
        guard !value.content.isEmpty else {
            rows += Array("\"\"".utf8)
            return
        }
        line.withMeaning(of: value) {
            if value.kind == .string { append(text: $0, to: &rows) } else { append($0, to: &rows) }
        }
    }

    // MARK: Helpers

    /// Appends a field that a spreadsheet must show as it is.
    private func append(text: Span<UInt8>, to row: inout [UInt8]) {
        guard escaping.applies(to: text) else { return append(text, to: &row) }
        var escaped: [UInt8] = [UInt8(ascii: "'")]
        Self.copy(text, to: &escaped)
        append(escaped.span, to: &row)
    }

    private func endLine(_ row: inout [UInt8]) {
        // Tools such as `cut` would take a carriage return for a part of the last field.
        if separator != .tab { row.append(0x0D) }
        row.append(0x0A)
    }

    /// Appends a field, quoting it if a reader could misparse it.
    private func append(_ field: Span<UInt8>, to row: inout [UInt8]) {
        let (quote, separator) = (UInt8(ascii: "\""), separator.rawValue)
        // Without branches, the compiler checks many bytes at once.
        var special: UInt8 = 0
        for index in field.indices {
            let byte = field[index]
            special |= (byte == separator ? 1 : 0) | (byte == quote ? 1 : 0) | (byte < 0x20 ? 1 : 0)
        }
        guard special != 0 || !field.isEmpty && (field[0] == 0x20 || field[field.count - 1] == 0x20) else {
            return Self.copy(field, to: &row)
        }
        row.append(quote)
        var start = 0
        while let end = field.offset(of: quote, from: start) {
            Self.copy(field.extracting(start...end), to: &row)
            row.append(quote)
            start = end + 1
        }
        Self.copy(field.extracting(droppingFirst: start), to: &row)
        row.append(quote)
    }

    private static func copy(_ bytes: Span<UInt8>, to text: inout [UInt8]) {
        unsafe text.append(bytes: bytes.bytes)
    }

    private static func isSame(_ key: [UInt8], _ name: Span<UInt8>) -> Bool {
        key.count == name.count && name.compared(with: key.span) == 0
    }
}
