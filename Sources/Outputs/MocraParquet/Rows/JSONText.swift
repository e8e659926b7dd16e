internal import MocraJSON

extension ByteBuffer {
    /// Appends the meaning of a string node.
    mutating func append(unescaping node: JSONIndex.Node, of line: Bytes) {
        let content = line.extracting(node.content)
        guard node.hasEscapes else { return append(content) }
        append(atMost: content.count) { JSONString.unescape(content, into: &$0) }
    }

    /// Appends text as a JSON string.
    mutating func append(quoting text: Bytes) {
        append("\"")
        for index in text.indices {
            switch Unicode.Scalar(text[index]) {
            case ..<" ":
                append(text: (text[index] < 16 ? "\\u000" : "\\u00") + String(text[index], radix: 16))
            case "\"", "\\":
                append("\\")
                append(text[index])
            default: append(text[index])
            }
        }
        append("\"")
    }

    /// Appends valid JSON. An unpaired surrogate, which strict parsers reject, becomes U+FFFD.
    mutating func append(json: Bytes) {
        var start = 0
        while let escape = JSONString.loneSurrogate(in: json, from: start) {
            append(json.extracting(start..<escape))
            append(text: "\\ufffd")
            start = escape + 6
        }
        append(json.extracting(start..<json.count))
    }
}

extension Bytes {
    /// Calls `body` with this text, or with a copy that has U+FFFD in place of invalid UTF-8.
    func withValidUTF8<Value>(_ body: (Bytes) -> Value) -> Value {
        if isValidUTF8 { return body(self) }
        let repaired = Array(text.utf8)
        return body(repaired.span)
    }

    /// `UTF8Span` is six times slower on text that is mostly ASCII. Source: Unicode, table 3-7.
    private var isValidUTF8: Bool {
        var position = 0
        while position < count {
            while count - position >= 16,
                (load(UInt64.self, at: position) | load(UInt64.self, at: position + 8))
                    & 0x8080_8080_8080_8080 == 0
            { position += 16 }
            while position < count, self[position] < 0x80 { position += 1 }
            while position < count, case let lead = self[position], lead >= 0x80 {
                let end = position + (~lead).leadingZeroBitCount
                let low: UInt8 = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80
                let high: UInt8 = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF
                guard 0xC2...0xF4 ~= lead, end <= count, low...high ~= self[position + 1],
                    UTF8.isContinuation(self[end - 1]), lead < 0xF0 || UTF8.isContinuation(self[position + 2])
                else { return false }
                position = end
            }
        }
        return true
    }
}

extension JSONIndex {
    /// Readers parse JSON cells recursively, so a deeper item is stored as a string.
    mutating func parseItem(_ line: Bytes) -> Bool { parseObject(line, depthMax: 1_024) }
}
