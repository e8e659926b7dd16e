// The head of an HTTP answer as bytes: what archives keep of it, and what is read of it again.
// Must not know archives or fetches.

import MocraFastPath

/// Status line and fields of an answer.
enum HTTPHead {
    /// Before the name of a field that tells of the wire and not of the body that stands below it.
    static let wirePrefix = "X-Crawler-"

    /// The head for a body that is stored decoded and in one piece: fields that say otherwise keep their
    /// value under another name, as Common Crawl does it, and `Content-Length` is that of the body. A head
    /// that is right stays as it came, byte by byte.
    ///
    /// - Parameter bodyBytes: Nil where the length is not about this body, as for HEAD.
    static func forDecodedBody(_ head: [UInt8], bodyBytes: Int?) -> [UInt8] {
        var lines: [ArraySlice<UInt8>] = []
        var changes = false
        var hasLength = false
        for line in self.lines(head) {
            switch name(of: line) {
            case "transfer-encoding": break
            case "content-encoding" where value(of: line).lowercased() != "identity": break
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

    /// Makes a head of what is known of one that nobody has.
    static func make(status: Int, fields: [(name: String, value: String)]) -> [UInt8] {
        var text = "HTTP/1.1 \(status) \r\n"
        for (name, value) in fields { text += "\(name): \(value)\r\n" }
        return Array((text + "\r\n").utf8)
    }

    /// An answer's head, taken apart.
    struct Parsed {
        var status: Int
        var fields: [(name: String, value: String)]
        /// Where the body begins.
        var end: Int

        private func value(_ name: String) -> String? {
            let values = fields.filter { $0.name.lowercased() == name }.map(\.value)
            return values.isEmpty ? nil : values.joined(separator: ", ")
        }

        /// The body below it, with what others store as it came undone; nil where that is damaged.
        func body(in message: [UInt8]) -> [UInt8]? {
            var body = Array(message[min(end, message.count)...])
            if value("transfer-encoding")?.lowercased().hasSuffix("chunked") ?? false {
                // Some store the field without the chunks.
                body = HTTPHead.unchunked(body) ?? body
            }
            guard let encoding = value("content-encoding") else { return body }
            return ContentDecoding.decode(body.span, encoding: encoding, bytesMax: 1 << 30)?.bytes
        }
    }

    /// Status and fields, and where the body begins; nil where this is no answer.
    static func read(_ message: [UInt8]) -> Parsed? {
        let lines = lines(message)
        guard let first = lines.first, first.starts(with: "HTTP/".utf8) else { return nil }
        let words = first.split(separator: 0x20, maxSplits: 2)
        guard words.count > 1, let status = Int(text(words[1])), 100...999 ~= status else { return nil }
        var fields: [(name: String, value: String)] = []
        var end = first.endIndex
        for line in lines.dropFirst() {
            end = line.endIndex
            if line.first == 0x20 || line.first == 0x09, !fields.isEmpty {
                fields[fields.count - 1].value += " " + text(line)
            } else if let colon = line.firstIndex(of: UInt8(ascii: ":")) {
                fields.append((text(line[..<colon]), text(line[(colon + 1)...])))
            }
        }
        // The empty line is none of them.
        if end < message.count, message[end] == 0x0D { end += 1 }
        if end < message.count, message[end] == 0x0A { end += 1 }
        return Parsed(status: status, fields: fields, end: end)
    }

    /// The fields as they were before `forDecodedBody`.
    static func asReceived(_ fields: [(name: String, value: String)]) -> [(name: String, value: String)] {
        guard fields.contains(where: { $0.name.hasPrefix(wirePrefix) }) else { return fields }
        return fields.compactMap { field in
            if field.name.hasPrefix(wirePrefix) {
                return (String(field.name.dropFirst(wirePrefix.count)), field.value)
            }
            return field.name == "Content-Length" ? nil : field
        }
    }

    /// The data of chunks (RFC 9112 §7.1), as far as they go; nil where there are none.
    static func unchunked(_ body: [UInt8]) -> [UInt8]? {
        var data: [UInt8] = []
        var start = 0
        while let feed = body[start...].firstIndex(of: 0x0A) {
            let size = text(body[start..<feed]).prefix { $0 != ";" && $0 != " " }
            guard size.utf8.count <= 8, let length = Int(size, radix: 16), length >= 0 else {
                return start == 0 ? nil : data
            }
            guard length > 0 else { return data }
            data += body[(feed + 1)..<min(feed + 1 + length, body.count)]
            start = min(feed + 1 + length, body.count)
            // The line end behind the data.
            while start < body.count, body[start] == 0x0D { start += 1 }
            if start < body.count, body[start] == 0x0A { start += 1 }
        }
        return start == 0 ? nil : data
    }

    /// No server's head is longer.
    private static let bytesMax = 16 << 20

    /// Lines with their ends, up to the empty one.
    private static func lines(_ message: [UInt8]) -> [ArraySlice<UInt8>] {
        let message = message.prefix(bytesMax)
        var lines: [ArraySlice<UInt8>] = []
        var start = 0
        while start < message.count {
            let end = message[start...].firstIndex(of: 0x0A).map { $0 + 1 } ?? message.count
            let line = message[start..<end]
            if line.allSatisfy({ $0 == 0x0A || $0 == 0x0D }) { break }
            lines.append(line)
            start = end
        }
        return lines
    }

    private static func name(of line: ArraySlice<UInt8>) -> String {
        line.firstIndex(of: UInt8(ascii: ":")).map { text(line[..<$0]).lowercased() } ?? ""
    }

    private static func value(of line: ArraySlice<UInt8>) -> String {
        line.firstIndex(of: UInt8(ascii: ":")).map { text(line[($0 + 1)...]) } ?? ""
    }

    /// Without white space around it.
    static func text(_ bytes: ArraySlice<UInt8>) -> String {
        let isSpace = { (byte: UInt8) in byte == 0x20 || byte == 0x09 || byte == 0x0D || byte == 0x0A }
        let start = bytes.firstIndex { !isSpace($0) } ?? bytes.endIndex
        let end = bytes.lastIndex { !isSpace($0) }.map { $0 + 1 } ?? start
        return String(decoding: bytes[start..<max(start, end)], as: UTF8.self)
    }
}
