// Converts the bytes of a received header value to text.

extension HeaderField {
    /// A field whose value may be folded, contain control characters or not be UTF-8.
    ///
    /// Control characters become spaces. In a redirect target they are percent-encoded, as are bytes that are
    /// not UTF-8, so that the server gets back the bytes that it sent. A file name that is not UTF-8 is
    /// read as Latin-1.
    package init(_ name: String, received bytes: [UInt8]) {
        self.init(name, "")
        let isURL = isNamed("location") || isNamed("refresh")
        let escapesHighBytes = isURL && String(validating: bytes, as: UTF8.self) == nil
        let isLatin1 = isNamed("content-disposition") && String(validating: bytes, as: UTF8.self) == nil
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count)
        for byte in bytes {
            let isControl = (byte < 0x20 && byte != 0x09) || byte == 0x7F
            if isControl, !isURL || byte == 0x0A || byte == 0x0D {
                text.append(0x20)
            } else if isControl || (escapesHighBytes && byte >= 0x80) {
                text += PercentEncoding.encoded([byte]).utf8
            } else if isLatin1, byte >= 0x80 {
                text += [0xC0 | byte >> 6, 0x80 | byte & 0x3F]
            } else {
                text.append(byte)
            }
        }
        value = String(decoding: text, as: UTF8.self)
    }
}
