// Serialises and parses the head of an HTTP response, as archives store it.

import MocraFastPath

/// The status line and header fields of a response.
package enum HTTPHead {
    /// The prefix for a header field that describes the body as it was transferred, not as it is stored.
    static let wirePrefix = "X-Crawler-"

    /// Rewrites a head to match the stored, unchunked body. As in Common Crawl, fields that no longer apply
    /// get `wirePrefix`, and `Content-Length` is the stored length. A head that already matches is returned
    /// unchanged.
    ///
    /// - Parameters:
    ///   - bodyBytes: Nil if `Content-Length` does not describe this body, as for HEAD.
    ///   - isDecoded: Whether the body's content coding was removed.
    package static func forStoredBody(_ head: [UInt8], bodyBytes: Int?, isDecoded: Bool = true) -> [UInt8] {
        var lines: [ArraySlice<UInt8>] = []
        // Other readers expect the status line at the very start.
        var changes = head.first != UInt8(ascii: "H")
        var hasLength = false
        for line in self.lines(head[...]).lines {
            switch name(of: line) {
            case "transfer-encoding": break
            case "content-encoding" where isDecoded && value(of: line).lowercased() != "identity": break
            case "content-length":
                guard let bodyBytes, value(of: line) != String(bodyBytes) else {
                    hasLength = true
                    lines.append(line)
                    continue
                }
            default:
                lines.append(line)
                continue
            }
            changes = true
            lines.append(Array(wirePrefix.utf8) + line)
        }
        guard changes else { return head }
        if let bodyBytes, !hasLength { lines.append(Array("Content-Length: \(bodyBytes)\r\n".utf8)[...]) }
        return lines.flatMap { $0 } + [0x0D, 0x0A]
    }

    /// Builds a head from a status and fields, for a response whose original head is not available.
    package static func make(status: Int, fields: [(name: String, value: String)]) -> [UInt8] {
        var text = "HTTP/1.1 \(status) \r\n"
        for (name, value) in fields { text += "\(name): \(value)\r\n" }
        return Array((text + "\r\n").utf8)
    }

    /// A parsed response head.
    package struct Parsed {
        package var status: Int
        package var fields: [(name: String, value: String)]
        /// Where the body begins.
        package var end: Int

        package init(status: Int, fields: [(name: String, value: String)], end: Int) {
            self.status = status
            self.fields = fields
            self.end = end
        }

        package func value(_ name: String) -> String? {
            let values = fields.filter { $0.name.lowercased() == name }.map(\.value)
            return values.isEmpty ? nil : values.joined(separator: ", ")
        }
    }

    /// The final response's status and fields, and where its body begins; nil if this is not a response.
    package static func read(_ message: [UInt8]) -> Parsed? { read(slice: message[...]) }

    /// The same, where `end` is an index of the slice.
    package static func read(slice message: ArraySlice<UInt8>) -> Parsed? {
        let message = message.prefix(bytesMax)
        var head = readFirst(message)
        while let interim = head, interim.status < 200, let next = readFirst(message[interim.end...]) {
            head = next
        }
        return head
    }

    private static func readFirst(_ message: ArraySlice<UInt8>) -> Parsed? {
        let (lines, end) = lines(message)
        guard let first = lines.first, text(first.prefix(5)).uppercased() == "HTTP/" else { return nil }
        let code = first.drop { $0 > 0x20 }.drop { $0 <= 0x20 }.prefix { 48...57 ~= $0 }
        guard let status = Int(text(code)), 100...999 ~= status else { return nil }
        var fields: [(name: String, value: String)] = []
        for line in lines.dropFirst() {
            if line.first == 0x20 || line.first == 0x09, !fields.isEmpty {
                fields[fields.count - 1].value += " " + text(line)
            } else if let colon = line.firstIndex(of: UInt8(ascii: ":")) {
                let field = HeaderField(text(line[..<colon]), received: Array(trimmed(line[(colon + 1)...])))
                fields.append((field.name, field.value))
            }
        }
        return Parsed(status: status, fields: fields, end: end)
    }

    /// The fields as they were before `forStoredBody`.
    package static func asReceived(_ fields: [(name: String, value: String)]) -> [(
        name: String, value: String
    )] {
        guard fields.contains(where: { $0.name.hasPrefix(wirePrefix) }) else { return fields }
        return fields.compactMap { field in
            if field.name.hasPrefix(wirePrefix) {
                return (String(field.name.dropFirst(wirePrefix.count)), field.value)
            }
            return field.name == "Content-Length" ? nil : field
        }
    }

    /// Decodes a chunked body (RFC 9112 §7.1), even a truncated one. Nil if it is not chunked.
    package static func unchunked(_ body: [UInt8]) -> (bytes: [UInt8], isComplete: Bool)? {
        var data: [UInt8] = []
        var start = 0
        while let feed = body[start...].firstIndex(of: 0x0A) {
            let size = text(body[start..<feed]).prefix { $0 != ";" && $0 != " " }
            guard size.utf8.count <= 8, let length = Int(size, radix: 16), length >= 0 else {
                return start == 0 ? nil : (data, false)
            }
            guard length > 0 else { return (data, true) }
            data += body[(feed + 1)..<min(feed + 1 + length, body.count)]
            start = min(feed + 1 + length, body.count)
            // Skip the line ending after the chunk's data.
            while start < body.count, body[start] == 0x0D { start += 1 }
            if start < body.count, body[start] == 0x0A { start += 1 }
        }
        return start == 0 ? nil : (data, false)
    }

    /// The most bytes to search for the end of a head. No real head is longer.
    private static let bytesMax = 16 << 20

    /// Lines with their ends, and the offset after the empty line. Like the fetch core, it skips leading
    /// white space or a byte order mark, and ends a line at a CR alone.
    private static func lines(_ message: ArraySlice<UInt8>) -> (lines: [ArraySlice<UInt8>], end: Int) {
        let message = message.prefix(bytesMax)
        var lines: [ArraySlice<UInt8>] = []
        lines.reserveCapacity(16)
        var start = message.prefix(4).prefix { $0 <= 0x20 || $0 >= 0x80 }.endIndex
        while start < message.endIndex {
            let end = message[start...].firstIndex(of: 0x0A).map { $0 + 1 } ?? message.endIndex
            var line = message[start..<end]
            start = end
            if line.last == 0x0A, line.count == 1 || line.count == 2 && line.first == 0x0D { break }
            while let cr = line.dropLast(2).firstIndex(of: 0x0D) {
                lines.append(line[...cr])
                line = line[(cr + 1)...]
            }
            lines.append(line)
        }
        return (lines, start)
    }

    private static func name(of line: ArraySlice<UInt8>) -> String {
        line.firstIndex(of: UInt8(ascii: ":")).map { text(line[..<$0]).lowercased() } ?? ""
    }

    private static func value(of line: ArraySlice<UInt8>) -> String {
        line.firstIndex(of: UInt8(ascii: ":")).map { text(line[($0 + 1)...]) } ?? ""
    }

    /// The bytes as a string, trimmed of white space.
    package static func text(_ bytes: ArraySlice<UInt8>) -> String {
        String(decoding: trimmed(bytes), as: UTF8.self)
    }

    private static func trimmed(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let isSpace = { (byte: UInt8) in byte == 0x20 || byte == 0x09 || byte == 0x0D || byte == 0x0A }
        let start = bytes.firstIndex { !isSpace($0) } ?? bytes.endIndex
        let end = bytes.lastIndex { !isSpace($0) }.map { $0 + 1 } ?? start
        return bytes[start..<max(start, end)]
    }
}
