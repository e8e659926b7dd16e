#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

extension UUID {
    /// Reads the text form in either case, or 16 bytes in a binary or, if allowed, in a string.
    @_lifetime(reader: copy reader)
    init(reading reader: inout MessagePackReader, allowsRawStrings: Bool) throws {
        let number: UInt128?
        if allowsRawStrings {
            let isText = try reader.peek() == .string
            let bytes = try reader.readBytes()
            number = isText && bytes.count != 16 ? Self.number(text: bytes) : Self.number(binary: bytes)
        } else if try reader.peek() == .binary {
            number = Self.number(binary: try reader.readBinary())
        } else {
            number = Self.number(text: try reader.readStringBytes())
        }
        guard let number else { throw MessagePackValueError("the value is not a UUID") }
        self.init(uuid: unsafe unsafeBitCast(number.bigEndian, to: uuid_t.self))
    }

    var bytes: [UInt8] { unsafe withUnsafeBytes(of: uuid) { unsafe Array($0) } }

    /// RFC 9562 writes lowercase. `uuidString` is uppercase, and several times slower.
    var lowercaseText: String {
        var number = UInt128(bigEndian: unsafe unsafeBitCast(uuid, to: UInt128.self))
        return unsafe String(unsafeUninitializedCapacity: 36) { text in
            for index in (0..<36).reversed() {
                if Self.isHyphen(index) {
                    unsafe text[index] = UInt8(ascii: "-")
                    continue
                }
                let digit = UInt8(truncatingIfNeeded: number) & 15
                unsafe text[index] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
                number >>= 4
            }
            return 36
        }
    }

    private static func isHyphen(_ index: Int) -> Bool {
        index == 8 || index == 13 || index == 18 || index == 23
    }

    private static func number(binary: Span<UInt8>) -> UInt128? {
        binary.count == 16 ? unsafe binary.bigEndian(at: 0, as: UInt128.self) : nil
    }

    private static func number(text: Span<UInt8>) -> UInt128? {
        guard text.count == 36 else { return nil }
        var number: UInt128 = 0
        for index in text.indices {
            let (digit, letter) = (
                text[index] &- UInt8(ascii: "0"), (text[index] | 0x20) &- UInt8(ascii: "a")
            )
            if isHyphen(index) {
                guard text[index] == UInt8(ascii: "-") else { return nil }
            } else {
                guard digit < 10 || letter < 6 else { return nil }
                number = number << 4 | UInt128(digit < 10 ? digit : letter + 10)
            }
        }
        return number
    }
}
