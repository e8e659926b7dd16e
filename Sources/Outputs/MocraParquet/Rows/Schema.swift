internal import MocraJSON

enum ValueType: UInt8, CaseIterable {
    case string, int, float, bool, time, json

    var name: String { ["string", "int", "float", "bool", "time", "json"][Int(rawValue)] }

    /// The size of a buffered value. Nil if each one starts with its length.
    var width: Int? {
        switch self {
        case .bool: 1
        case .int, .float, .time: 8
        case .string, .json: nil
        }
    }

    /// The place of the buffered value that starts at an offset, without its length.
    @inline(__always)
    func content(in values: Bytes, at start: Int) -> Range<Int> {
        if let width { return start..<start + width }
        return start + 4..<start + 4 + Int(values.load(UInt32.self, at: start))
    }
}

/// The columns of a file. `ParquetEncoder` describes its form as JSON.
struct Schema {
    struct Field {
        let name: [UInt8]
        /// Nil until the first items have decided it.
        var type: ValueType?
        var isList: Bool = false

        func isNamed(_ other: Bytes) -> Bool { name.span.equals(other) }
    }

    /// What becomes of the fields that have no column.
    enum Rest: String {
        case infer, other, drop
    }

    private static let other = Field(name: Array("_other".utf8), type: .json)
    private static let listPrefix: String = "list:"

    private(set) var fields: [Field] = []
    private(set) var rest: Rest
    /// Whether it is closed. Its fields then all have a type.
    private(set) var isDecided: Bool = false
    /// A hash table of names. Each slot has a field's index plus one, or 0.
    private var slots: [Int] = Array(repeating: 0, count: 32)

    init(json: [UInt8]) throws(ParquetError) {
        let repaired = Array(json.span.text.utf8)
        let text = repaired.span
        var index = JSONIndex()
        guard index.parseObject(text) else { throw .damaged }
        var members: [String: Int] = [:]
        index.forEachMember { name, value in members[text.extracting(name.content).text] = value }
        guard let object = members["fields"], index[object].kind == .object,
            let rest = members["rest"].flatMap({ Rest(rawValue: text.extracting(index[$0].content).text) })
        else { throw .damaged }
        self.rest = rest
        try index.forEachMember(of: object) { name, value throws(ParquetError) in
            let name = JSONString.unescaped(text.extracting(name.content))
            guard let added = add(name.span), index[value].kind != .null else { return }
            let written = text.extracting(index[value].content).text
            let isList = written.hasPrefix(Self.listPrefix)
            let type = ValueType.allCases.first { (isList ? Self.listPrefix : "") + $0.name == written }
            guard let type, !isList || type != .json else { throw .damaged }
            setType(type, isList: isList, at: added)
        }
        isDecided = rest != .infer && fields.allSatisfy { $0.type != nil }
    }

    /// The fields, and `_other` once they are decided.
    var columns: [Field] { isDecided ? fields + [Self.other] : fields }

    var json: [UInt8] {
        var output = ByteBuffer()
        output.append(text: "{\"fields\":{")
        for (index, field) in fields.enumerated() {
            if index > 0 { output.append(",") }
            output.append(quoting: field.name.span)
            output.append(
                text: field.type.map { ":\"\(field.isList ? Self.listPrefix : "")\($0.name)\"" } ?? ":null")
        }
        output.append(text: "},\"rest\":\"\(rest.rawValue)\"}")
        return output.span.array
    }

    func index(of name: Bytes) -> Int? {
        let entry = slots[slot(of: name)]
        return entry == 0 ? nil : entry - 1
    }

    /// Returns the new field's index. Nil for a name that is taken, or that readers cannot use.
    mutating func add(_ name: Bytes) -> Int? {
        guard !name.isEmpty, name.offset(of: 0, from: 0) == nil, name.array != Self.other.name,
            index(of: name) == nil
        else { return nil }
        fields.append(Field(name: name.array))
        let grows = 2 * fields.count > slots.count
        if grows { slots = Array(repeating: 0, count: 2 * slots.count) }
        for index in fields.indices.suffix(grows ? fields.count : 1) {
            let name = fields[index].name
            slots[slot(of: name.span)] = index + 1
        }
        return fields.count - 1
    }

    mutating func setType(_ type: ValueType, isList: Bool, at index: Int) {
        fields[index].type = type
        fields[index].isList = isList
    }

    /// Later fields go to `_other`.
    mutating func close() {
        if rest == .infer { rest = .other }
        isDecided = true
    }

    private func slot(of name: Bytes) -> Int {
        var slot = name.hash & (slots.count - 1)
        while slots[slot] > 0, !fields[slots[slot] - 1].isNamed(name) {
            slot = (slot + 1) & (slots.count - 1)
        }
        return slot
    }
}
