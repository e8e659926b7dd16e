/// JSON inside a page, such as JSON-LD. Page templates often produce it slightly wrong.
enum EmbeddedJSON {
    /// Parses the text, after `repaired` if necessary.
    ///
    /// Errors: `ExtractionError.malformed`, with the position in the original text.
    static func document(_ text: String, faults: ExtractionFaults) throws(ExtractionError) -> JSONDocument {
        let bytes = Array(text.utf8)
        do {
            return try JSONDocument(bytes.span, faults: faults)
        } catch {
            let fixed = repaired(bytes)
            guard let document = try? JSONDocument(fixed.span, faults: faults) else { throw error }
            return document
        }
    }

    /// Fixes the mistakes that have only one reading: control characters and `\'` in strings, comments, HTML
    /// comment and CDATA markers, trailing commas and a final semicolon.
    private static func repaired(_ bytes: [UInt8]) -> [UInt8] {
        var output: [UInt8] = []
        var rest = bytes[...]
        while let byte = rest.first {
            if byte == UInt8(ascii: "\"") {
                copyString(&rest, to: &output)
            } else if let end = endOfComment(rest) {
                rest = rest[end...]
                output.append(UInt8(ascii: " "))
            } else {
                if byte == UInt8(ascii: "}") || byte == UInt8(ascii: "]") { dropLast(",", of: &output) }
                output.append(rest.removeFirst())
            }
        }
        dropLast(";", of: &output)
        return output
    }

    private static func endOfComment(_ text: ArraySlice<UInt8>) -> Int? {
        guard let first = text.first, "/<-]".utf8.contains(first) else { return nil }
        if text.starts(with: "//".utf8) { return text.firstIndex(of: 0x0A) ?? text.endIndex }
        if text.starts(with: "/*".utf8) {
            let end = text.indices.dropFirst(2).first { text[$0...].starts(with: "*/".utf8) }
            return end.map { $0 + 2 } ?? text.endIndex
        }
        let marker = ["<!--", "-->", "<![CDATA[", "]]>"].first { text.starts(with: $0.utf8) }
        return marker.map { text.startIndex + $0.utf8.count }
    }

    private static func copyString(_ rest: inout ArraySlice<UInt8>, to output: inout [UInt8]) {
        output.append(rest.removeFirst())
        while let byte = rest.popFirst() {
            if byte < 0x20 {
                output += "\\u00\(byte >> 4)\(String(byte & 15, radix: 16))".utf8
            } else if byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() {
                output += escaped == UInt8(ascii: "'") ? [escaped] : [byte, escaped]
            } else {
                output.append(byte)
                if byte == UInt8(ascii: "\"") { return }
            }
        }
    }

    private static func dropLast(_ mark: Unicode.Scalar, of output: inout [UInt8]) {
        while let last = output.last, ASCII.isWhitespace(last) { output.removeLast() }
        if output.last == UInt8(ascii: mark) { output.removeLast() }
    }
}
