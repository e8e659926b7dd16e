internal import Glibc

extension FetchClient.Response {
    /// The body as text, in the encoding that its byte order mark or else its `Content-Type` names. Without
    /// either it is UTF-8. Invalid bytes become U+FFFD.
    /// - Errors: `.decode` with the code `CHARSET` if the encoding is unknown, or this system lacks it.
    /// - Source: Encoding Standard §4.2, so `iso-8859-1` means windows-1252.
    public func decodedText() throws(FetchError) -> String {
        if body.starts(with: [0xEF, 0xBB, 0xBF]) { return String(decoding: body[3...], as: UTF8.self) }
        if body.starts(with: [0xFF, 0xFE]) { return decodeUTF16(body[2...], isBigEndian: false) }
        if body.starts(with: [0xFE, 0xFF]) { return decodeUTF16(body[2...], isBigEndian: true) }
        switch charset {
        case nil, "", "utf-8", "utf8": return text
        case "utf-16", "utf-16le": return decodeUTF16(body[...], isBigEndian: false)
        case "utf-16be": return decodeUTF16(body[...], isBigEndian: true)
        case let label?:
            // The table of labels maps the encodings that URLs cannot have to UTF-8.
            guard let encoding = URLQueryEncoding(label: label), encoding != .utf8,
                let text = decode(body, charset: encoding.decodingCharset)
            else {
                throw .final(
                    .decode, "CHARSET", "\(url.shown) has the unsupported charset \(label.debugDescription)")
            }
            return text
        }
    }

    private var charset: String? {
        let type = header("content-type")?.lowercased().filter { !" \t\"".contains($0) } ?? ""
        let parameter = type.split(separator: ";").first { $0.hasPrefix("charset=") }
        return parameter.map { String($0.dropFirst("charset=".count)) }
    }
}

private func decodeUTF16(_ bytes: ArraySlice<UInt8>, isBigEndian: Bool) -> String {
    let units = stride(from: bytes.startIndex, to: bytes.endIndex, by: 2).map { index -> UInt16 in
        guard index + 1 < bytes.endIndex else { return 0xFFFD }
        let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
        return isBigEndian ? unit : unit.byteSwapped
    }
    return String(decoding: units, as: UTF16.self)
}

/// Nil if iconv lacks the charset.
private func decode(_ bytes: [UInt8], charset: String) -> String? {
    guard let converter = unsafe iconv_open("UTF-8", charset), Int(bitPattern: converter) != -1 else {
        return nil
    }
    defer { unsafe iconv_close(converter) }
    var text: [UInt8] = []
    unsafe bytes.withUnsafeBytes { input in
        unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: 16_384) { block in
            var left = input.count
            var isFlushed = false
            while !isFlushed {
                // A last call without input returns the letter that iconv holds back for a combining mark.
                isFlushed = left == 0
                let start = unsafe isFlushed ? nil : input.baseAddress?.advanced(by: input.count - left)
                var next = unsafe UnsafeMutablePointer(mutating: start?.assumingMemoryBound(to: CChar.self))
                var output = block.baseAddress
                var free = block.count
                let failure = unsafe iconv(converter, &next, &left, &output, &free) == -1 ? errno : 0
                unsafe text.append(contentsOf: UnsafeRawBufferPointer(block)[..<(block.count - free)])
                guard failure != 0, failure != E2BIG else { continue }
                text += "\u{FFFD}".utf8
                left = failure == EILSEQ ? max(left - 1, 0) : 0
            }
        }
    }
    return String(decoding: text, as: UTF8.self)
}
