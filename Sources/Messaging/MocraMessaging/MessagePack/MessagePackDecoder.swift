/// Decodes values of any `Decodable` type.
///
/// Shape: accepts `MessagePackEncoder`'s output in any valid encoding. Unknown keys are skipped, and keys may
/// be integers if the `CodingKey` has an `intValue`.
///
/// Complexity: O(input length), with an index of 16 bytes per value. On hot paths, conform to
/// `MessagePackCodable`, which needs none.
public struct MessagePackDecoder: Sendable {
    /// The limits on the input.
    public var limits: MessagePackLimits
    /// Context that is passed to the values being decoded.
    public var userInfo: [CodingUserInfoKey: any Sendable] = [:]
    /// Whether a struct may also be an array of its fields, in the order of its `CodingKeys`.
    ///
    /// Missing elements count as absent. The default is true only in the interoperable and serde modes.
    public var readsStructsFromArrays: Bool
    /// Whether a struct's array may have more elements than the struct has fields.
    ///
    /// They are an error in any case if the fields' numbers differ from their positions.
    public var skipsExtraElements = true
    /// Whether a field's position in an array is the integer of its `CodingKey`, if it has one.
    public var usesFieldNumbers = false
    /// Whether a number may stand for a `Date`, as seconds since 1970. The standard mode has only its own
    /// number, and ignores this. The default is true only in the interoperable mode.
    public var readsDatesFromNumbers: Bool
    /// Whether a type may read a lone `Double`, or what may be Rust's duration, without storing it. It may be
    /// calling `Date(from:)` or `Duration(from:)`, which would misread the value.
    ///
    /// If false, `Date(from:)` also refuses a number. The standard mode ignores this. The default is
    /// false in the interoperable and serde modes.
    public var allowsOpaqueWrappers: Bool
    /// Whether `[UInt8]`, `Data` and other sequences of bytes accept any string, even one that is not UTF-8.
    ///
    /// A `MessagePackValue` then holds a string that is not UTF-8 as `binary`. `String` still refuses it.
    public var readsBytesFromStrings: Bool = false

    let mode: MessagePackMode

    /// Creates a decoder without a mode, which reads a `Date` only from a timestamp. The default limits are
    /// those of a reader.
    public init(limits: MessagePackLimits = MessagePackLimits()) {
        self.init(.unnamed, limits: limits)
    }

    /// Creates a decoder in the given mode.
    public init(_ mode: MessagePackMode, limits: MessagePackLimits = MessagePackLimits()) {
        self.mode = mode
        self.limits = limits
        readsStructsFromArrays = mode.isInteroperable
        readsDatesFromNumbers = mode.isInteroperable && !mode.isSerde
        allowsOpaqueWrappers = !mode.isInteroperable
    }

    /// Decodes the single value in `input`. Trailing bytes are an error.
    ///
    /// Errors: `DecodingError`. For malformed input, its underlying `MessagePackError` gives the offset.
    public func decode<Value: Decodable>(_ type: Value.Type = Value.self, from input: [UInt8]) throws -> Value
    {
        let source: DecodingSource
        do {
            if let direct = DirectTypes.find(type) {
                var offset = 0
                let value: Value = try DecodingInput(bytes: input, settings: self).read(
                    direct, at: &offset, depth: 0)
                guard offset == input.count else { throw MessagePackError(.trailingBytes, at: offset) }
                return value
            }
            source = try DecodingSource(DecodingInput(bytes: input, settings: self), input.indices)
        } catch {
            throw located(error, type, under: [])
        }
        return try ValueDecoder(source, index: 0, depth: 0).decodeIndirect(type)
    }

    /// Copies `input` and decodes it.
    public func decode<Value: Decodable>(
        _ type: Value.Type = Value.self, from input: Span<UInt8>
    ) throws -> Value {
        try decode(type, from: Array(copying: input))
    }

    /// Checks the length of a struct's array. `numberMax` is nil if the fields' numbers are their positions.
    func checkArray(count: Int, fieldCount: Int, numberMax: Int?, isByNumber: Bool, at offset: Int) throws {
        let last = (isByNumber ? numberMax : nil) ?? fieldCount - 1
        let isAmbiguous = numberMax != nil && !isByNumber
        guard count - 1 > last, isAmbiguous || !skipsExtraElements else { return }
        let advice = isAmbiguous ? ": if their numbers are positions, set usesFieldNumbers" : ""
        throw corrupted("the array has \(count) elements for \(fieldCount) fields" + advice, at: offset)
    }
}
