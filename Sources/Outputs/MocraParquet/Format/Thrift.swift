/// A value in Thrift's compact protocol, as far as Parquet's metadata needs it. No number there is negative.
enum ThriftValue {
    enum WireType: UInt8 {
        case `true` = 1
        case `false` = 2
        case i32 = 5
        case i64 = 6
        case binary = 8
        case list = 9
        case `struct` = 12
    }

    case bool(Bool)
    case i32(Int)
    case i64(Int)
    case binary([UInt8])
    case list(of: WireType, [ThriftValue])
    case `struct`(ThriftStruct)
    /// A struct that is encoded already.
    case encoded([UInt8])

    private static let depthMax: Int = 12

    static func text(_ text: String) -> ThriftValue { .binary(Array(text.utf8)) }

    static func structs(_ elements: [ThriftStruct]) -> ThriftValue {
        .list(of: .struct, elements.map { .struct($0) })
    }

    fileprivate var wireType: WireType {
        switch self {
        case .bool(let value): value ? .true : .false
        case .i32: .i32
        case .i64: .i64
        case .binary: .binary
        case .list: .list
        case .struct, .encoded: .struct
        }
    }

    fileprivate func write(to output: inout ByteBuffer) {
        switch self {
        case .bool: break
        case .i32(let number), .i64(let number): output.append(varint: number << 1)
        case .binary(let bytes):
            output.append(varint: bytes.count)
            output.append(bytes.span)
        case .list(let type, let elements):
            output.append(UInt8(min(elements.count, 15)) << 4 | type.rawValue)
            if elements.count >= 15 { output.append(varint: elements.count) }
            for element in elements { element.write(to: &output) }
        case .struct(let fields): fields.write(to: &output)
        case .encoded(let bytes): output.append(bytes.span)
        }
    }

    fileprivate init(_ type: WireType?, from input: inout ByteReader, depth: Int) throws(ParquetError) {
        guard let type, depth <= Self.depthMax else { throw .damaged }
        switch type {
        case .true, .false: self = .bool(type == .true)
        case .i32: self = .i32(try input.varint() >> 1)
        case .i64: self = .i64(try input.varint() >> 1)
        case .binary:
            let count = try input.varint()
            self = .binary(try input.take(count).array)
        case .struct: self = .struct(try ThriftStruct(from: &input, depth: depth + 1))
        case .list:
            let header = try input.number(width: 1)
            // Any other element takes at least a byte, which bounds the list.
            guard let type = WireType(rawValue: UInt8(header & 15)), type != .true, type != .false else {
                throw .damaged
            }
            var elements: [ThriftValue] = []
            for _ in 0..<(header >> 4 < 15 ? header >> 4 : try input.varint()) {
                elements.append(try ThriftValue(type, from: &input, depth: depth + 1))
            }
            self = .list(of: type, elements)
        }
    }
}

/// A struct's fields by their ids, from 1 to 15. A field that is missing or of another type reads as empty.
struct ThriftStruct: ExpressibleByDictionaryLiteral {
    private static let idMax: Int = 15

    /// In ascending order.
    private var fields: [(id: Int, value: ThriftValue)] = []

    init(dictionaryLiteral elements: (Int, ThriftValue?)...) {
        fields = elements.compactMap { id, value in value.map { (id, $0) } }
    }

    init(from input: inout ByteReader, depth: Int = 0) throws(ParquetError) {
        while case let header = try input.number(width: 1), header != 0 {
            let id = (fields.last?.id ?? 0) + header >> 4
            guard header >> 4 > 0, id <= Self.idMax else { throw .damaged }
            let type = ThriftValue.WireType(rawValue: UInt8(header & 15))
            fields.append((id, try ThriftValue(type, from: &input, depth: depth)))
        }
    }

    init(decoding bytes: Bytes) throws(ParquetError) {
        var input = ByteReader(bytes)
        try self.init(from: &input)
    }

    func write(to output: inout ByteBuffer) {
        var previous = 0
        for (id, value) in fields {
            output.append(UInt8(id - previous) << 4 | value.wireType.rawValue)
            value.write(to: &output)
            previous = id
        }
        output.append(0)
    }

    var encoded: [UInt8] {
        var output = ByteBuffer()
        write(to: &output)
        return output.span.array
    }

    subscript(id: Int) -> ThriftValue? {
        get { fields.first { $0.id == id }?.value }
        set {
            let changed = newValue.map { [(id: id, value: $0)] } ?? []
            fields = fields.filter { $0.id < id } + changed + fields.filter { $0.id > id }
        }
    }

    subscript(number id: Int) -> Int {
        switch self[id] {
        case .i32(let number), .i64(let number): number
        default: 0
        }
    }

    subscript(bytes id: Int) -> [UInt8] {
        if case .binary(let bytes) = self[id] { bytes } else { [] }
    }

    subscript(struct id: Int) -> ThriftStruct {
        if case .struct(let inner) = self[id] { inner } else { [:] }
    }

    subscript(structs id: Int) -> [ThriftStruct] {
        guard case .list(_, let elements) = self[id] else { return [] }
        return elements.compactMap { if case .struct(let inner) = $0 { inner } else { nil } }
    }
}
