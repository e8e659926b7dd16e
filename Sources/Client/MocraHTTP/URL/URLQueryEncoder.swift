/// Implements "percent-encode after encoding" for a query in an encoding other than UTF-8.
///
/// Source: URL Standard §1.3; Encoding Standard §6.1 ("encode or fail"), §9 to §14 (the encoders).
struct URLQueryEncoder {
    private let kind: URLQueryEncoding.Kind
    private let index: URLQueryIndex?
    private let fourBytes: URLQueryIndex?
    private let set = ASCIISet.specialQuery
    private var output: [UInt8] = []
    private var state = State.ascii
    private var percentEncodes = true

    /// The character set that ISO-2022-JP's bytes are in at the moment.
    private enum State { case ascii, roman, jis0208 }

    /// `text` as ASCII in which only members of the special-query percent-encode set and bytes from 0x80 are
    /// percent-encoded; a character that the encoding lacks is a numeric character reference.
    ///
    /// Falls back to UTF-8 if this system lacks the encoding. Tests simulate that with `indexOf`.
    ///
    /// Complexity: O(n); the result is at most 14 times as long as the text's UTF-8.
    static func encode(
        _ text: String, as encoding: URLQueryEncoding,
        indexOf: (URLQueryEncoding.Kind) -> URLQueryIndex? = URLQueryIndex.shared
    ) -> [UInt8] {
        guard var encoder = URLQueryEncoder(encoding.kind, indexOf) else {
            return Array(percentEncoded(text.utf8, .specialQuery).utf8)
        }
        encoder.output.reserveCapacity(3 * text.utf8.count)
        for scalar in text.unicodeScalars { encoder.encode(scalar.value) }
        encoder.finish()
        return encoder.output
    }

    /// As `encode`, without percent-encoding.
    static func bytes(of text: String, in encoding: URLQueryEncoding) -> [UInt8] {
        guard var encoder = URLQueryEncoder(encoding.kind, URLQueryIndex.shared) else {
            return Array(text.utf8)
        }
        encoder.percentEncodes = false
        for scalar in text.unicodeScalars { encoder.encode(scalar.value) }
        encoder.finish()
        return encoder.output
    }

    /// nil for UTF-8, which needs none of this, and for an encoding that this system lacks.
    private init?(_ kind: URLQueryEncoding.Kind, _ indexOf: (URLQueryEncoding.Kind) -> URLQueryIndex?) {
        self.kind = kind
        switch kind {
        case .utf8: return nil
        case .xUserDefined:
            index = nil
            fourBytes = nil
        case .gb18030:
            guard let pairs = indexOf(.gbk), let longer = indexOf(.gb18030) else { return nil }
            index = pairs
            fourBytes = longer
        default:
            guard let shared = indexOf(kind.index) else { return nil }
            index = shared
            fourBytes = nil
        }
    }

    private mutating func encode(_ scalar: UInt32) {
        switch kind {
        case .iso2022JP: encodeISO2022JP(scalar)
        case _ where scalar < 0x80: append(UInt8(scalar))
        case .xUserDefined:
            if (0xF780...0xF7FF).contains(scalar) { append(UInt8(scalar - 0xF700)) } else { fail(scalar) }
        case .gbk where scalar == 0x20AC: append(0x80)
        case .gbk where scalar == 0xE5E5: fail(scalar)
        case .gb18030: encodeGB18030(scalar)
        default: if !appendIndexed(scalar) { fail(scalar) }
        }
    }

    private mutating func finish() {
        if state != .ascii { change(to: .ascii) }
    }

    // MARK: Encoders with rules of their own

    /// §10.2: two bytes for a character in the GBK index, and four for any other.
    private mutating func encodeGB18030(_ scalar: UInt32) {
        guard scalar != 0xE5E5 else { return fail(scalar) }
        guard !appendIndexed(scalar) else { return }
        var pointer = scalar + (189_000 - 0x10000)
        if scalar < 0x10000 {
            let entry = fourBytes?.entry(of: scalar) ?? 0
            guard entry != 0 else { return fail(scalar) }
            pointer = UInt32(entry) - 1
        }
        append(UInt8(pointer / 12_600 + 0x81))
        append(UInt8(pointer / 1_260 % 10 + 0x30))
        append(UInt8(pointer / 10 % 126 + 0x81))
        append(UInt8(pointer % 10 + 0x30))
    }

    /// §12.2. SO, SI and ESC could switch the character set, so they are reported as U+FFFD.
    private mutating func encodeISO2022JP(_ scalar: UInt32) {
        if scalar < 0x80 {
            // JIS-Roman equals ASCII except for these two bytes.
            let isForeign = state == .jis0208 || (state == .roman && (scalar == 0x5C || scalar == 0x7E))
            if isForeign { change(to: .ascii) }
            let isSwitch = scalar == 0x0E || scalar == 0x0F || scalar == 0x1B
            return isSwitch ? fail(0xFFFD) : append(UInt8(scalar))
        }
        if scalar == 0xA5 || scalar == 0x203E {
            if state != .roman { change(to: .roman) }
            return append(scalar == 0xA5 ? 0x5C : 0x7E)
        }
        var full = scalar
        if (0xFF61...0xFF9F).contains(scalar) { full = Self.fullWidthKatakana[Int(scalar - 0xFF61)] }
        let entry = index?.entry(of: full) ?? 0
        guard entry != 0 else {
            if state == .jis0208 { change(to: .ascii) }
            return fail(scalar)
        }
        if state != .jis0208 { change(to: .jis0208) }
        append(UInt8(entry >> 8) & 0x7F)
        append(UInt8(entry & 0x7F))
    }

    /// Index ISO-2022-JP katakana, for U+FF61 to U+FF9F: normalisation form KC, but with voice marks that
    /// stand alone.
    private static let fullWidthKatakana: [UInt32] = {
        let text = "。「」、・ヲァィゥェォャュョッーアイウエオカキクケコサシスセソタチツテトナニヌネノハヒフヘホマミムメモヤユヨラリルレロワン゛゜"
        return text.unicodeScalars.map(\.value)
    }()

    private mutating func change(to next: State) {
        state = next
        let escape =
            switch next {
            case .ascii: "(B"
            case .roman: "(J"
            case .jis0208: "$B"
            }
        append(0x1B)
        for byte in escape.utf8 { append(byte) }
    }

    // MARK: Output

    /// Appends the character's bytes from the index. Returns false if it has none.
    private mutating func appendIndexed(_ scalar: UInt32) -> Bool {
        let entry = index?.entry(of: scalar) ?? 0
        if entry >= 0x100 { append(UInt8(entry >> 8)) }
        if entry != 0 { append(UInt8(truncatingIfNeeded: entry)) }
        return entry != 0
    }

    private mutating func append(_ byte: UInt8) {
        if percentEncodes, set.containsOrIsNotASCII(byte) {
            output += [UInt8(ascii: "%"), .upperHexDigit(byte >> 4), .upperHexDigit(byte & 0x0F)]
        } else {
            output.append(byte)
        }
    }

    /// Writes a numeric character reference. It bypasses the encoder, so it is always ASCII (§6.1).
    private mutating func fail(_ scalar: UInt32) {
        output += (percentEncodes ? "%26%23\(scalar)%3B" : "&#\(scalar);").utf8
    }
}
