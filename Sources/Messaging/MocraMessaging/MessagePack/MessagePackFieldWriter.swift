/// Writes the fields of a struct, or the case of an enum, for code that `@MessagePack` generates.
public struct MessagePackFieldWriter {
    @usableFromInline var isArray: Bool
    @usableFromInline var usesNumbers: Bool
    @usableFromInline var writesNil: Bool = false
    @usableFromInline var position = 0

    /// Starts `count` fields, of which `present` are not nil.
    ///
    /// `numberMax` is given if their numbers differ from their positions. The encoder's
    /// `writesStructsAsArrays` applies only if `isStruct`.
    @inlinable @inline(__always)
    public init(
        _ writer: inout MessagePackWriter, count: Int, present: Int, numberMax: Int? = nil,
        options: MessagePackOptions = [], isStruct: Bool = true
    ) {
        isArray = options.contains(.array)
        usesNumbers = options.contains(.fieldNumbers)
        if let output = unsafe writer.output {
            if isStruct, unsafe output.pointee.settings.writesStructsAsArrays { isArray = true }
            if unsafe output.pointee.settings.usesFieldNumbers { usesNumbers = true }
            writesNil = unsafe output.pointee.settings.writesExplicitNil
        }
        if !isArray {
            writer.writeMapHeader(count: writesNil ? count : present)
        } else if usesNumbers, let numberMax {
            writer.writeArrayHeader(count: numberMax + 1)
        } else {
            writer.writeArrayHeader(count: count)
        }
    }

    /// Whether the fields must be written in the order of their numbers.
    @inlinable public var isOrderedByNumber: Bool { isArray && usesNumbers }

    /// Returns 1, since a field that is not optional is always present.
    @inlinable @inline(__always)
    public static func presence<Value>(of value: Value) -> Int { 1 }

    /// Returns 0 for nil, and otherwise 1.
    @inlinable @inline(__always)
    public static func presence<Value>(of value: Value?) -> Int { value == nil ? 0 : 1 }

    /// Writes a field's key, and then its value with `body`.
    ///
    /// A map omits a field whose presence is 0, unless the encoder has `writesExplicitNil`.
    @inlinable @inline(__always)
    public mutating func write(
        _ name: StaticString, number: Int?, presence: Int, _ writer: inout MessagePackWriter,
        _ body: (inout MessagePackWriter) throws -> Void
    ) throws {
        if isArray {
            if usesNumbers, let number {
                for _ in position..<number { writer.writeNil() }
                position = number + 1
            }
        } else if presence == 0, !writesNil {
            return
        } else if usesNumbers, let number {
            writer.write(number)
        } else {
            let bytes = unsafe UnsafeBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
            unsafe writer.writeString(bytes.span)
        }
        do {
            try body(&writer)
        } catch {
            throw located(error, Any.self, under: name)
        }
    }
}
