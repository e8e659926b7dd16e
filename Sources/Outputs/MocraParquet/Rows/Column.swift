internal import MocraJSON

/// A level is a byte with the definition level, and above it the repetition level.
enum Level {
    static let null: UInt8 = 0
    static let emptyList: UInt8 = 1
    static let nullElement: UInt8 = 2
    static let repeated: UInt8 = 4

    static func definition(_ level: UInt8) -> UInt8 { level & 3 }

    /// Whether it continues a list, instead of starting a row.
    static func isRepeated(_ level: UInt8) -> Bool { level >= repeated }

    /// The bits that a page stores, in their order.
    static func parts(isList: Bool) -> [(shift: UInt8, width: Int)] { isList ? [(2, 1), (0, 2)] : [(0, 1)] }
}

/// One column of a row group in memory.
struct Column: ~Copyable {
    private(set) var name = ByteBuffer()
    private(set) var type: ValueType
    let isList: Bool
    /// One for each row, and for each further element of a list.
    var levels = ByteBuffer()
    /// In the plain encoding, except that a Boolean takes a byte.
    var values = ByteBuffer()
    /// Set once it is known that a column of integers must stay one.
    var keepsIntegers: Bool = false
    /// Whether the row that is being added has a level here.
    var isFilled: Bool = false

    init(_ field: Schema.Field) {
        type = field.type ?? .json
        isList = field.isList
        name.append(field.name.span)
    }

    /// The definition level of a value that is not null.
    var valueLevel: UInt8 { isList ? 3 : 1 }
    var byteCount: Int { levels.count + values.count }

    var valueCount: Int {
        let levels = levels.span
        var count = 0
        for index in levels.indices { count &+= hasValue(at: levels[index]) ? 1 : 0 }
        return count
    }

    func hasValue(at level: UInt8) -> Bool { Level.definition(level) == valueLevel }

    func isNamed(_ other: Bytes) -> Bool { name.span.equals(other) }

    /// Appends a row's cell. Returns false, and appends nothing, if it does not fit.
    @inline(__always)
    mutating func append(_ number: Int, of index: borrowing JSONIndex, in line: Bytes) -> Bool {
        let node = index[number]
        guard node.kind != .null else {
            levels.append(Level.null)
            return true
        }
        guard isList else {
            guard appendValue(node, in: line) else { return false }
            levels.append(valueLevel)
            return true
        }
        return node.kind == .array && appendList(number, of: index, in: line)
    }

    private mutating func appendList(_ number: Int, of index: borrowing JSONIndex, in line: Bytes) -> Bool {
        let node = index[number]
        if node.count == 0 { levels.append(Level.emptyList) }
        let start = (levels: levels.count, values: values.count)
        // Nested values fit no list, so the nodes up to the first misfit are the elements.
        for element in number + 1..<node.next {
            let isNull = index[element].kind == .null
            guard isNull || appendValue(index[element], in: line) else {
                levels.cut(to: start.levels)
                values.cut(to: start.values)
                return false
            }
            levels.append(
                (isNull ? Level.nullElement : valueLevel) | (element > number + 1 ? Level.repeated : 0))
        }
        return true
    }

    /// Gives the row a null if it has no cell. Returns `byteCount`.
    mutating func endRow() -> Int {
        if !isFilled { levels.append(Level.null) }
        isFilled = false
        return byteCount
    }

    @inline(__always)
    private mutating func appendValue(_ node: JSONIndex.Node, in line: Bytes) -> Bool {
        let text = line.extracting(node.content)
        switch (type, node.kind) {
        case (.bool, .true), (.bool, .false): values.append(node.kind == .true ? 1 : 0)
        case (.int, .number):
            guard let integer = Scalars.integer(text) else { return false }
            values.append(number: integer)
        case (.float, .number):
            guard let double = Scalars.double(text) else { return false }
            values.append(number: double.bitPattern)
        case (.time, .string):
            guard let time = Scalars.time(text) else { return false }
            values.append(number: time)
        case (.string, .string):
            let start = values.beginSized()
            values.append(unescaping: node, of: line)
            values.endSized(start)
        case (.json, _):
            let start = values.beginSized()
            values.append(json: line.extracting(node.source))
            values.endSized(start)
        default: return false
        }
        return true
    }

    // MARK: Widening

    /// Whether a cell would fit a column of doubles, and has a number that is not written as an integer.
    func needsDoubles(for number: Int, of index: borrowing JSONIndex, in line: Bytes) -> Bool {
        guard type == .int else { return false }
        var trial = Column(Schema.Field(name: [], type: .float, isList: isList))
        return trial.append(number, of: index, in: line)
            && (number..<index[number].next).contains {
                index[$0].kind == .number && !Scalars.isWhole(line.extracting(index[$0].content))
            }
    }

    /// Whether a double holds each integer of the column, and its neighbours.
    var hasOnlySmallIntegers: Bool {
        (0..<values.count / 8).allSatisfy {
            Scalars.exactIntegers ~= values.span.load(Int64.self, at: 8 * $0)
        }
    }

    /// Turns the column's integers into doubles.
    mutating func widen() {
        for offset in stride(from: 0, to: values.count, by: 8) {
            let integer = values.span.load(Int64.self, at: offset)
            values.store(Double(integer).bitPattern, at: offset)
        }
        type = .float
    }

    // MARK: Dropping rows

    /// Drops all but the first rows.
    mutating func keep(rows: Int) {
        var levelCount = 0
        var valueBytes = 0
        var started = 0
        while levelCount < levels.count, case let level = levels.span[levelCount] {
            if !Level.isRepeated(level) { started += 1 }
            if started > rows { break }
            if hasValue(at: level) { valueBytes = type.content(in: values.span, at: valueBytes).upperBound }
            levelCount += 1
        }
        levels.cut(to: levelCount)
        values.cut(to: valueBytes)
    }

    /// Drops all rows. The memory is reused, unless an unusual row group has made it large.
    mutating func reset(isOversized: Bool) {
        if isOversized || levels.count < levels.capacity / 3 { levels = ByteBuffer() }
        if isOversized || values.count < values.capacity / 3 { values = ByteBuffer() }
        keep(rows: 0)
    }
}
