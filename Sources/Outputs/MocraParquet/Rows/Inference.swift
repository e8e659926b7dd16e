internal import MocraJSON

/// Gives each column the type that fits most of its sampled values.
struct Inference {
    /// Fields beyond these limits stay in `_other`. They occur when items use data as keys.
    private static let columnsMax: Int = 1_000
    private static let nameBytesMax: Int = 255

    /// How many values each type holds.
    private struct Counts {
        private var fitting: [6 of Int] = .init(repeating: 0)
        private var hasStrings: Bool = false

        /// Times count as strings only beside other strings.
        subscript(type: ValueType) -> Int { type == .string && !hasStrings ? 0 : fitting[Int(type.rawValue)] }

        var best: ValueType { ValueType.allCases.reduce(.string) { self[$1] > self[$0] ? $1 : $0 } }

        mutating func add(_ type: ValueType, count: Int = 1) { fitting[Int(type.rawValue)] += count }

        mutating func add(_ node: JSONIndex.Node, in line: Bytes) {
            let text = line.extracting(node.content)
            switch node.kind {
            case .null: break
            case .true, .false: add(.bool)
            case .array, .object: add(.json)
            case .number:
                let isInteger = Scalars.integer(text) != nil
                if isInteger { add(.int) }
                if Scalars.double(text) != nil { add(.float) } else if !isInteger { add(.json) }
            case .string:
                add(.string)
                if Scalars.time(text) != nil { add(.time) } else { hasStrings = true }
            }
        }
    }

    private struct Tally {
        /// An object, or a list that holds an object or a list, counts as JSON.
        var values = Counts()
        var elements = Counts()
        var lists: Int = 0
        var emptyLists: Int = 0

        mutating func add(_ number: Int, of index: borrowing JSONIndex, in line: Bytes) {
            let node = index[number]
            let inner = number + 1..<node.next
            guard node.kind == .array,
                inner.allSatisfy({ index[$0].kind != .array && index[$0].kind != .object })
            else { return values.add(node, in: line) }
            if inner.isEmpty { emptyLists += 1 } else { lists += 1 }
            for element in inner { elements.add(index[element], in: line) }
        }

        var decision: (type: ValueType, isList: Bool) {
            var values = values
            // If objects and nested lists outnumber plain lists, the empty lists count as JSON too.
            let isNested = values[.json] > lists
            if isNested { values.add(.json, count: emptyLists) }
            guard lists + (isNested ? 0 : emptyLists) > values[values.best] else {
                return (values.best, false)
            }
            return (elements.best, elements.best != .json)
        }
    }

    private(set) var schema: Schema
    private(set) var hasOnlyObjects: Bool = true
    private var tallies: [Tally]

    /// Decides a schema from JSON Lines.
    init(_ declared: Schema, from lines: Bytes) {
        schema = declared
        tallies = declared.fields.map { _ in Tally() }
        var index = JSONIndex()
        lines.forEachLine { line in
            line.withValidUTF8 { line in
                if index.parseItem(line) { countMembers(of: index, in: line) } else { hasOnlyObjects = false }
            }
        }
        for (number, tally) in tallies.enumerated() where schema.fields[number].type == nil {
            let (type, isList) = tally.decision
            schema.setType(type, isList: isList, at: number)
        }
        schema.close()
    }

    private mutating func countMembers(of index: borrowing JSONIndex, in line: Bytes) {
        var expected = 0
        index.forEachMember { name, value in
            guard let field = line.withMeaning(of: name, { self.field(named: $0, expected: expected) }) else {
                return
            }
            expected = field + 1
            if schema.fields[field].type == nil { tallies[field].add(value, of: index, in: line) }
        }
    }

    private mutating func field(named name: Bytes, expected: Int) -> Int? {
        if expected < tallies.count, schema.fields[expected].isNamed(name) { return expected }
        if let known = schema.index(of: name) { return known }
        guard schema.rest == .infer, tallies.count < Self.columnsMax, name.count <= Self.nameBytesMax,
            let added = schema.add(name)
        else { return nil }
        tallies.append(Tally())
        return added
    }

    /// The declared schema with the names of the inferred columns, so that their types can be inferred again.
    static func reopening(_ decided: Schema, declared: [UInt8]) throws(ParquetError) -> Schema {
        var open = try Schema(json: declared)
        guard !open.isDecided else { throw .damaged }
        for field in decided.fields {
            // The rows no longer name a field that has only nulls.
            let name = field.name
            guard let index = open.index(of: name.span) ?? open.add(name.span) else { continue }
            // Times have lost their offsets, so they cannot become the original strings again.
            if field.type == .time { open.setType(.time, isList: field.isList, at: index) }
        }
        return open
    }
}
