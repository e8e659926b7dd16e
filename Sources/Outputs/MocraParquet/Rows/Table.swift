internal import MocraJSON

/// The rows of one row group in memory. It splits JSON objects into the levels and values of its columns.
struct Table: ~Copyable {
    /// The last one is `_other`. There are none while the schema is undecided.
    var columns: UniqueArray<Column>
    private(set) var rows: Int = 0
    /// The size of all levels and values.
    private(set) var byteCount: Int = 0
    /// The values that went to `_other` although their field has a column.
    private(set) var misfits: Int = 0
    private(set) var firstMisfit: String = ""
    /// The columns that `add` has turned from integers into doubles. The caller empties it.
    var widened: [Int] = []

    init(_ schema: Schema) {
        let fields = schema.isDecided ? schema.columns : []
        columns = UniqueArray(count: fields.count) { Column(fields[$0]) }
    }

    private var other: Int { columns.count - 1 }

    /// - Parameters:
    ///   - line: Valid UTF-8.
    ///   - mayWiden: Whether a column may take a fraction, as far as the rows outside of the table go.
    mutating func add(_ line: Bytes, _ schema: Schema, using index: inout JSONIndex, mayWiden: (Int) -> Bool)
    {
        let start = columns[other].values.beginSized()
        if index.parseItem(line) {
            addMembers(of: index, in: line, schema, mayWiden)
        } else {
            columns[other].values.append(text: ",\"_item\":")
            if index.count > 0 {
                columns[other].values.append(json: line)
            } else {
                columns[other].values.append(quoting: line)
            }
        }
        if columns[other].values.count > start {
            columns[other].values.store(UInt8(ascii: "{"), at: start)
            columns[other].values.append("}")
            columns[other].values.endSized(start)
            columns[other].levels.append(columns[other].valueLevel)
            columns[other].isFilled = true
        } else {
            columns[other].values.cut(to: start - 4)
        }
        var total = 0
        for number in columns.indices { total &+= columns[number].endRow() }
        byteCount = total
        rows += 1
    }

    /// Appends the members to their columns, or else to `_other`, each after a comma.
    private mutating func addMembers(
        of index: borrowing JSONIndex, in line: Bytes, _ schema: Schema, _ mayWiden: (Int) -> Bool
    ) {
        // Items of one kind have their fields in the same order.
        var expected = 0
        index.forEachMember { name, value in
            let found = line.withMeaning(of: name) { name in
                expected < other && columns[expected].isNamed(name) ? expected : schema.index(of: name)
            }
            if let found {
                expected = found + 1
                if !columns[found].isFilled,
                    columns[found].append(value, of: index, in: line)
                        || widen(found, for: value, of: index, in: line, mayWiden)
                {
                    columns[found].isFilled = true
                    return
                }
                if misfits == 0 { firstMisfit = String(decoding: schema.fields[found].name, as: UTF8.self) }
                misfits += 1
            } else if schema.rest == .drop {
                return
            }
            columns[other].values.append(",")
            columns[other].values.append(json: line.extracting(name.source))
            columns[other].values.append(":")
            columns[other].values.append(json: line.extracting(index[value].source))
        }
    }

    /// Appends a cell with a fraction to a column of integers, unless that has large ones, such as ids.
    private mutating func widen(
        _ column: Int, for value: Int, of index: borrowing JSONIndex, in line: Bytes,
        _ mayWiden: (Int) -> Bool
    ) -> Bool {
        guard !columns[column].keepsIntegers, columns[column].needsDoubles(for: value, of: index, in: line)
        else {
            return false
        }
        guard columns[column].hasOnlySmallIntegers, mayWiden(column) else {
            columns[column].keepsIntegers = true
            return false
        }
        columns[column].widen()
        widened.append(column)
        return columns[column].append(value, of: index, in: line)
    }

    /// Drops all but the first rows.
    mutating func keep(rows: Int) {
        for number in columns.indices { columns[number].keep(rows: rows) }
        setRows(rows)
    }

    /// Call it after the columns have changed.
    mutating func setRows(_ rows: Int) {
        self.rows = rows
        byteCount = 0
        for number in columns.indices { byteCount += columns[number].byteCount }
    }
}
