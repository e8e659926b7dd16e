/// A file's metadata: the FileMetaData struct. While the schema is undecided, only a checkpoint has one.
struct Footer {
    /// Starts and ends a file.
    static let magic: [UInt8] = Array("PAR1".utf8)
    /// Readers parse this. The version is that of the layout, and `ChunkDecoder` reads no other.
    private static let creator: [UInt8] = Array("mocra-parquet version 1.0.0".utf8)
    private static let schemaKey: [UInt8] = Array("mocra.schema".utf8)
    private static let declaredSchemaKey: [UInt8] = Array("mocra.declared_schema".utf8)

    var schema: Schema
    /// The schema before inference, if the sample was incomplete. More rows may then change the types.
    var declaredSchema: [UInt8]?
    var groups: [RowGroup] = [] {
        didSet {
            rows = groups.reduce(0) { $0 + $1.rows }
            end = groups.reduce(Self.magic.count) { max($0, $1.end) }
            metadataBytes = groups.reduce(0) { $0 + $1.metadata.count }
        }
    }
    private(set) var rows: Int = 0
    /// The offset after the last row group.
    private(set) var end: Int = magic.count
    private(set) var metadataBytes: Int = 0

    static func decoding(_ bytes: Bytes) throws(ParquetError) -> Footer {
        let file = try ThriftStruct(decoding: bytes)
        let pairs = file[structs: 5]
        guard file[bytes: 6] == creator, let first = pairs.first, first[bytes: 1] == schemaKey else {
            throw .damaged
        }
        var footer = Footer(schema: try Schema(json: first[bytes: 2]))
        footer.declaredSchema = pairs.first { $0[bytes: 1] == declaredSchemaKey }?[bytes: 2]
        let columnCount = footer.schema.columns.count
        footer.groups = try file[structs: 4].map { group throws(ParquetError) in
            try RowGroup(stored: group, columnCount: columnCount)
        }
        guard footer.rows == file[number: 3],
            footer.schema.isDecided || footer.groups.isEmpty && footer.declaredSchema == nil
        else { throw .damaged }
        return footer
    }

    /// As `Column.hasOnlySmallIntegers`, for the row groups.
    func hasOnlySmallIntegers(in column: Int) -> Bool {
        groups.allSatisfy { group in
            guard let chunk = try? group.chunks()[column] else { return false }
            return Statistics.integerBounds(in: chunk.statistics).allSatisfy(Scalars.exactIntegers.contains)
        }
    }

    func write(to output: inout ByteBuffer) {
        let columns = schema.columns
        let root: ThriftStruct = [4: .text("schema"), 5: .i32(columns.count)]
        var pairs: [ThriftStruct] = [[1: .binary(Self.schemaKey), 2: .binary(schema.json)]]
        if let declaredSchema {
            pairs.append([1: .binary(Self.declaredSchemaKey), 2: .binary(declaredSchema)])
        }
        let file: ThriftStruct = [
            1: .i32(1), 2: .structs([root] + columns.flatMap(Self.elements)), 3: .i64(rows),
            4: .list(of: .struct, groups.map { .encoded($0.metadata) }), 5: .structs(pairs),
            6: .binary(Self.creator),
            // Readers ignore the bounds of a column that declares no sort order.
            7: .structs(columns.map { _ in [1: .struct([:])] }),
        ]
        file.write(to: &output)
    }

    /// A column's SchemaElement structs. Old readers know only the converted type, field 6.
    private static func elements(of column: Schema.Field) -> [ThriftStruct] {
        let optional = ThriftValue.i32(1)
        let repeated = ThriftValue.i32(2)
        let microsecondsInUTC: ThriftStruct = [1: .bool(true), 2: .struct([2: .struct([:])])]
        let annotation: (converted: Int, logical: ThriftStruct)? =
            switch column.type {
            case .string: (0, [1: .struct([:])])
            case .json: (19, [12: .struct([:])])
            case .time: (10, [8: .struct(microsecondsInUTC)])
            case .int, .float, .bool, nil: nil
            }
        let leaf: ThriftStruct = [
            1: .i32((column.type ?? .int).physicalType), 3: optional,
            4: column.isList ? .text("element") : .binary(column.name),
            6: annotation.map { .i32($0.converted) }, 10: annotation.map { .struct($0.logical) },
        ]
        guard column.isList else { return [leaf] }
        return [
            [3: optional, 4: .binary(column.name), 5: .i32(1), 6: .i32(3), 10: .struct([3: .struct([:])])],
            [3: repeated, 4: .text("list"), 5: .i32(1)], leaf,
        ]
    }
}

extension ValueType {
    var physicalType: Int {
        switch self {
        case .bool: 0
        case .int, .time: 2
        case .float: 5
        case .string, .json: 6
        }
    }
}
