internal import CMocraJSON
internal import Glibc

/// The escapes of JSON strings. Every text given here must be valid JSON, or the content of a valid string.
@usableFromInline package enum JSONString {
    /// Writes what a string's content means, and returns its length. A lone surrogate becomes U+FFFD.
    @_lifetime(output: copy output)
    package static func unescape(_ content: Span<UInt8>, into output: inout MutableSpan<UInt8>) -> Int {
        precondition(output.count >= content.count, "the meaning may be as long as the content")
        return unsafe output.withUnsafeMutableBufferPointer { output in
            unsafe content.withUnsafeBufferPointer {
                unsafe mocra_json_decode($0.baseAddress, $0.count, output.baseAddress)
            }
        }
    }

    @usableFromInline package static func unescaped(_ content: Span<UInt8>) -> [UInt8] {
        var text = [UInt8](repeating: 0, count: content.count)
        var output = text.mutableSpan
        let count = unescape(content, into: &output)
        text.removeLast(content.count - count)
        return text
    }

    /// The offset of the next escape of an unpaired surrogate, which strict parsers reject.
    ///
    /// - Parameter start: An offset outside of any escape.
    package static func loneSurrogate(in json: Span<UInt8>, from start: Int = 0) -> Int? {
        var position = start
        while let escape = json.offset(of: UInt8(ascii: "\\"), from: position) {
            position = escape + 2
            guard let half = surrogate(in: json, at: escape) else { continue }
            guard half == .high, surrogate(in: json, at: escape + 6) == .low else { return escape }
            position = escape + 12
        }
        return nil
    }

    private enum Half { case high, low }

    private static func surrogate(in json: Span<UInt8>, at escape: Int) -> Half? {
        guard json.count - escape >= 6, json.has("\\u", at: escape),
            json[escape + 2] | 0x20 == UInt8(ascii: "d"), json[escape + 3] >= UInt8(ascii: "8")
        else { return nil }
        return json[escape + 3] | 0x20 < UInt8(ascii: "c") ? .high : .low
    }
}

extension Span<UInt8> {
    package func offset(of byte: UInt8, from start: Int) -> Int? {
        guard start < count else { return nil }
        return unsafe extracting(start..<count).withUnsafeBytes { rest in
            guard let base = rest.baseAddress, let found = unsafe memchr(base, Int32(byte), rest.count) else {
                return nil
            }
            return unsafe start + (UnsafeRawPointer(found) - base)
        }
    }

    /// Negative if it sorts before the other, 0 if they are equal, and positive otherwise.
    package func compared(with other: Span<UInt8>) -> Int {
        let order = unsafe withUnsafeBytes { own in
            unsafe other.withUnsafeBytes { other -> Int32 in
                guard let left = own.baseAddress, let right = other.baseAddress else { return 0 }
                return unsafe memcmp(left, right, Swift.min(own.count, other.count))
            }
        }
        return order != 0 ? Int(order) : count - other.count
    }

    @inline(__always)
    func has(_ text: StaticString, at start: Int) -> Bool {
        guard count - start >= text.utf8CodeUnitCount else { return false }
        for index in 0..<text.utf8CodeUnitCount where unsafe self[start + index] != text.utf8Start[index] {
            return false
        }
        return true
    }
}
