// The URL Standard's parser states from the path onward, and its host parser for any scheme.

extension URLRecordParser {
    mutating func pathStart(_ byte: UInt8?) {
        if url.isSpecial {
            go(.path, again: !isSlash(byte))
        } else if override == nil, byte == UInt8(ascii: "?") {
            url.query = ""
            go(.query)
        } else if override == nil, byte == UInt8(ascii: "#") {
            url.fragment = ""
            go(.fragment)
        } else if byte != nil {
            go(.path, again: byte != UInt8(ascii: "/"))
        } else if override != nil, url.host == nil {
            url.segments.append("")
        }
    }

    mutating func path(_ byte: UInt8?) {
        let isQuery = override == nil && byte == UInt8(ascii: "?")
        let isFragment = override == nil && byte == UInt8(ascii: "#")
        guard byte == nil || isSlash(byte) || isQuery || isFragment else {
            if let byte { append(byte, encoding: .path) }
            return
        }
        let dots = Self.dotCount(buffer)
        if dots == 2 { url.shortenPath() }
        if dots > 0 {
            if !isSlash(byte) { url.segments.append("") }
        } else {
            if url.scheme == "file", url.segments.isEmpty, Self.isDriveLetter(buffer[...]) {
                buffer[1] = UInt8(ascii: ":")
            }
            url.segments.append(String(decoding: buffer, as: UTF8.self))
        }
        buffer = []
        if isQuery {
            url.query = ""
            go(.query)
        } else if isFragment {
            url.fragment = ""
            go(.fragment)
        }
    }

    /// 1 for a single-dot segment and 2 for a double-dot segment, even if percent-encoded; else 0.
    private static func dotCount(_ segment: [UInt8]) -> Int {
        guard segment.count <= 6 else { return 0 }
        switch String(decoding: segment, as: UTF8.self).lowercased() {
        case ".", "%2e": return 1
        case "..", ".%2e", "%2e.", "%2e%2e": return 2
        default: return 0
        }
    }

    mutating func opaquePath(_ byte: UInt8?) {
        switch byte {
        case nil, UInt8(ascii: "?"), UInt8(ascii: "#"):
            url.opaquePath = String(decoding: buffer, as: UTF8.self)
            buffer = []
            if byte == UInt8(ascii: "?") {
                url.query = ""
                go(.query)
            } else if byte != nil {
                url.fragment = ""
                go(.fragment)
            }
        case UInt8(ascii: " ") where isNext(UInt8(ascii: "?")) || isNext(UInt8(ascii: "#")):
            // A space there would be lost as soon as query and fragment are taken away.
            buffer += Array("%20".utf8)
        case .some(let byte):
            append(byte, encoding: .control)
        }
    }

    mutating func query(_ byte: UInt8?) {
        let isFragment = override == nil && byte == UInt8(ascii: "#")
        let encoding = effectiveQueryEncoding
        guard byte == nil || isFragment else {
            guard let byte else { return }
            if encoding == .utf8 {
                append(byte, encoding: url.isSpecial ? .specialQuery : .query)
            } else {
                buffer.append(byte)
            }
            return
        }
        // Encodes the whole query at once, because ISO-2022-JP's encoder is stateful.
        if encoding != .utf8 {
            buffer = URLQueryEncoder.encode(String(decoding: buffer, as: UTF8.self), as: encoding)
        }
        url.query = (url.query ?? "") + String(decoding: buffer, as: UTF8.self)
        buffer = []
        if isFragment {
            url.fragment = ""
            go(.fragment)
        }
    }

    mutating func fragment(_ byte: UInt8?) {
        if let byte {
            append(byte, encoding: .fragment)
        } else {
            url.fragment = (url.fragment ?? "") + String(decoding: buffer, as: UTF8.self)
        }
    }

    private mutating func append(_ byte: UInt8, encoding set: ASCIISet) {
        if set.containsOrIsNotASCII(byte) {
            buffer += [UInt8(ascii: "%"), .upperHexDigit(byte >> 4), .upperHexDigit(byte & 0x0F)]
        } else {
            buffer.append(byte)
        }
    }
}

// MARK: - Host

extension URLRecord {
    /// Parses and serialises a host: a domain or address for special schemes, otherwise an opaque host
    /// (§3.5).
    static func parsedHost(_ text: [UInt8], isSpecial: Bool) throws(URLError) -> String {
        let excerpt = URLParser.excerpt(text.span, 0..<text.count)
        if text.first == UInt8(ascii: "[") {
            guard text.count > 1, text.last == UInt8(ascii: "]"),
                let pieces = URLParser.ipv6Pieces(text.span.extracting(1..<(text.count - 1)))
            else { throw .invalidHost(excerpt) }
            return written { URLParser.appendIPv6(pieces, to: &$0) }
        }
        guard isSpecial else {
            guard !text.contains(where: ASCIISet.forbiddenHost.contains) else { throw .invalidHost(excerpt) }
            return percentEncoded(text, .control)
        }
        let domain = try URLParser.domainToASCII(percentDecoded(text.span, 0..<text.count), excerpt)
        switch URLParser.ipv4Address(domain.span) {
        case .name: return String(decoding: domain, as: UTF8.self)
        case .address(let address): return written { URLParser.appendIPv4(address, to: &$0) }
        case .invalid: throw .invalidHost(excerpt)
        }
    }

    /// Returns what `write` produces, which must be at most 64 ASCII bytes.
    private static func written(_ write: (inout OutputSpan<UInt8>) -> Void) -> String {
        unsafe String(unsafeUninitializedCapacity: 64) { buffer in
            var output = unsafe OutputSpan(buffer: buffer, initializedCount: 0)
            write(&output)
            return unsafe output.finalize(for: buffer)
        }
    }
}
