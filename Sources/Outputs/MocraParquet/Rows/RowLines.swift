/// Turns a table's rows back into JSON Lines, so that their types can be inferred again.
enum RowLines {
    /// The next level and value of a column.
    private struct Cursor {
        var level: Int = 0
        var value: Int = 0
    }

    static func write(_ table: borrowing Table, to output: inout ByteBuffer) {
        var cursors = [Cursor](repeating: Cursor(), count: table.columns.count)
        for _ in 0..<table.rows {
            output.append("{")
            let start = output.count
            for number in cursors.indices {
                let isOther = number == cursors.count - 1
                writeCell(
                    of: table.columns[number], &cursors[number], isOther: isOther, after: start, to: &output)
            }
            output.append(text: "}\n")
        }
    }

    private static func writeCell(
        of column: borrowing Column, _ cursor: inout Cursor, isOther: Bool, after start: Int,
        to output: inout ByteBuffer
    ) {
        let levels = column.levels.span
        let first = cursor.level
        repeat {
            cursor.level += 1
        } while cursor.level < levels.count && Level.isRepeated(levels[cursor.level])
        guard levels[first] != Level.null else { return }
        if output.count > start { output.append(",") }
        guard !isOther else {
            // The members of `_other` become fields again.
            let object = column.type.content(in: column.values.span, at: cursor.value)
            cursor.value = object.upperBound
            return output.append(column.values.span.extracting(object.dropFirst().dropLast()))
        }
        output.append(quoting: column.name.span)
        output.append(text: column.isList ? ":[" : ":")
        for index in first..<cursor.level {
            if index > first { output.append(",") }
            if Level.definition(levels[index]) == Level.nullElement { output.append(text: "null") }
            guard column.hasValue(at: levels[index]) else { continue }
            let content = column.type.content(in: column.values.span, at: cursor.value)
            cursor.value = content.upperBound
            write(column.values.span.extracting(content), as: column.type, to: &output)
        }
        if column.isList { output.append("]") }
    }

    private static func write(_ value: Bytes, as type: ValueType, to output: inout ByteBuffer) {
        switch type {
        case .string: output.append(quoting: value)
        case .int: output.append(text: String(value.load(Int64.self)))
        // A double's description is never that of an integer.
        case .float: output.append(text: String(Double(bitPattern: value.load(UInt64.self))))
        case .bool: output.append(text: String(value[0] != 0))
        case .time: output.append(text: "\"\(Scalars.text(ofTime: value.load(Int64.self)))\"")
        case .json: output.append(value)
        }
    }
}
