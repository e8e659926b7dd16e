// MessagePack's markers and value types, and the limits on reading.

/// The first byte of a value.
///
/// Source: msgpack/spec.md, "Formats".
@usableFromInline
package enum MessagePackMarker {
    @inlinable package static var positiveMax: UInt8 { 0x7f }
    @inlinable package static var mapMin: UInt8 { 0x80 }
    @inlinable package static var mapMax: UInt8 { 0x8f }
    @inlinable package static var arrayMin: UInt8 { 0x90 }
    @inlinable package static var arrayMax: UInt8 { 0x9f }
    @inlinable package static var stringMin: UInt8 { 0xa0 }
    @inlinable package static var stringMax: UInt8 { 0xbf }
    @inlinable package static var `nil`: UInt8 { 0xc0 }
    @inlinable package static var reserved: UInt8 { 0xc1 }
    @inlinable package static var `false`: UInt8 { 0xc2 }
    @inlinable package static var `true`: UInt8 { 0xc3 }
    @inlinable package static var binary8: UInt8 { 0xc4 }
    @inlinable package static var binary16: UInt8 { 0xc5 }
    @inlinable package static var binary32: UInt8 { 0xc6 }
    @inlinable package static var extension8: UInt8 { 0xc7 }
    @inlinable package static var extension16: UInt8 { 0xc8 }
    @inlinable package static var extension32: UInt8 { 0xc9 }
    @inlinable package static var float32: UInt8 { 0xca }
    @inlinable package static var float64: UInt8 { 0xcb }
    @inlinable package static var unsigned8: UInt8 { 0xcc }
    @inlinable package static var unsigned16: UInt8 { 0xcd }
    @inlinable package static var unsigned32: UInt8 { 0xce }
    @inlinable package static var unsigned64: UInt8 { 0xcf }
    @inlinable package static var signed8: UInt8 { 0xd0 }
    @inlinable package static var signed16: UInt8 { 0xd1 }
    @inlinable package static var signed32: UInt8 { 0xd2 }
    @inlinable package static var signed64: UInt8 { 0xd3 }
    @inlinable package static var fixedExtension1: UInt8 { 0xd4 }
    @inlinable package static var fixedExtension2: UInt8 { 0xd5 }
    @inlinable package static var fixedExtension4: UInt8 { 0xd6 }
    @inlinable package static var fixedExtension8: UInt8 { 0xd7 }
    @inlinable package static var fixedExtension16: UInt8 { 0xd8 }
    @inlinable package static var string8: UInt8 { 0xd9 }
    @inlinable package static var string16: UInt8 { 0xda }
    @inlinable package static var string32: UInt8 { 0xdb }
    @inlinable package static var array16: UInt8 { 0xdc }
    @inlinable package static var array32: UInt8 { 0xdd }
    @inlinable package static var map16: UInt8 { 0xde }
    @inlinable package static var map32: UInt8 { 0xdf }
    @inlinable package static var negativeMin: UInt8 { 0xe0 }
}

/// The type of a MessagePack value.
public enum MessagePackKind: Sendable, Equatable {
    /// The nil value.
    case `nil`
    /// True or false.
    case boolean
    /// A signed or unsigned integer of up to 64 bits.
    case integer
    /// A 32-bit or 64-bit floating-point number.
    case float
    /// Text, which should be UTF-8: a reader checks it.
    case string
    /// Arbitrary bytes.
    case binary
    /// An array of values.
    case array
    /// A map of key-value pairs.
    case map
    /// An extension with an application-defined type. Type −1 is a timestamp.
    case `extension`
    /// 0xc1, which no writer may use.
    case reserved

    @inlinable
    init(marker: UInt8) {
        switch marker {
        case ...MessagePackMarker.positiveMax, MessagePackMarker.negativeMin...: self = .integer
        case ...MessagePackMarker.mapMax: self = .map
        case ...MessagePackMarker.arrayMax: self = .array
        case ...MessagePackMarker.stringMax: self = .string
        case MessagePackMarker.nil: self = .nil
        case MessagePackMarker.reserved: self = .reserved
        case MessagePackMarker.false, MessagePackMarker.true: self = .boolean
        case ...MessagePackMarker.binary32: self = .binary
        case ...MessagePackMarker.extension32: self = .extension
        case ...MessagePackMarker.float64: self = .float
        case ...MessagePackMarker.signed64: self = .integer
        case ...MessagePackMarker.fixedExtension16: self = .extension
        case ...MessagePackMarker.string32: self = .string
        case ...MessagePackMarker.array32: self = .array
        default: self = .map
        }
    }
}

/// Limits for reading untrusted input.
///
/// The input's size always bounds memory: a length or count that exceeds the remaining input is rejected
/// before anything is allocated.
public struct MessagePackLimits: Sendable, Equatable {
    /// The maximum nesting depth of arrays and maps.
    public var depthMax: Int
    /// The maximum length of a string, binary or extension.
    public var lengthBytesMax: Int
    /// The maximum number of elements in an array, or of pairs in a map.
    public var countMax: Int

    /// Creates limits. The defaults are a depth of 128 and the format's own maximum sizes.
    @inlinable
    public init(depthMax: Int = 128, lengthBytesMax: Int = Int(UInt32.max), countMax: Int = Int(UInt32.max)) {
        precondition(depthMax > 0, "depthMax must be at least 1")
        precondition(lengthBytesMax >= 0 && countMax >= 0, "lengthBytesMax and countMax must be 0 or more")
        self.depthMax = depthMax
        self.lengthBytesMax = lengthBytesMax
        self.countMax = countMax
    }
}
