import MocraFastPath

/// The CDXJ index beside an archive, which pywb and similar tools use to find a URL's records.
///
/// ```
/// org,example)/path 20260131070509 {"url": …, "mime": …, "status": …, "digest": …, "length": …, …}
/// ```
enum WARCIndex {
    /// An index line without the record's position, which only the writer knows.
    struct Entry: Sendable {
        private let start: [UInt8]

        /// Nil unless the record is a response or a revisit.
        init?(_ record: WARCRecord) {
            guard record.kind == .response || record.kind == .revisit, let url = record.url,
                let date = record.field("WARC-Date")
            else { return nil }
            let head = HTTPHead.read(slice: record.block)
            let type = ContentType.field(in: (head?.fields ?? []).map { HeaderField($0.name, $0.value) })
            let mime =
                record.kind == .revisit
                ? "warc/revisit" : type.map(Self.mediaType)
            var writer = JSONWriter(capacity: 256)
            writer.beginObject()
            writer.field("url", url)
            if let mime, !mime.isEmpty { writer.field("mime", mime) }
            if let head { writer.field("status", String(head.status)) }
            if let digest = record.field("WARC-Payload-Digest") { writer.field("digest", digest) }
            writer.endObject()
            var start: [UInt8] = []
            let key: String = key(of: url)
            start.reserveCapacity(key.utf8.count + date.utf8.count + writer.bytes.count)
            start += key.utf8
            start.append(0x20)
            for byte in date.utf8.prefix(while: { $0 != UInt8(ascii: ".") }) where ASCII.isDigit(byte) {
                start.append(byte)
            }
            start.append(0x20)
            start += writer.bytes
            start.removeLast()
            self.start = start
        }

        private static func mediaType(of field: String) -> String {
            String(field.unicodeScalars.prefix { $0 != ";" && !$0.properties.isWhitespace })
        }

        func line(offset: Int, length: Int, file: File) -> [UInt8] {
            var line: [UInt8] = []
            line.reserveCapacity(start.count + file.end.count + 64)
            line += start
            line += ",\"length\":\"".utf8
            line += String(length).utf8
            line += "\",\"offset\":\"".utf8
            line += String(offset).utf8
            line += "\",".utf8
            line += file.end
            return line
        }
    }

    /// An archive's name, as the end of its index lines.
    struct File: Sendable {
        fileprivate let end: [UInt8]

        init(name: String) {
            var writer = JSONWriter(capacity: 128)
            writer.beginObject()
            writer.field("filename", name)
            writer.endObject()
            end = Array(writer.bytes.dropFirst()) + [0x0A]
        }
    }

    /// The SURT key: reversed host labels, then the path. It normalizes `www.`, parameter order, case,
    /// repeated slashes and session IDs.
    static func key(of text: String) -> String {
        guard let url = try? WebURL(text) else { return text }
        var labels = url.host.lowercased().utf8.split(separator: UInt8(ascii: ".")).map(Substring.init)
        if labels.count > 1, labels[0].hasPrefix("www"), labels[0].dropFirst(3).allSatisfy(\.isNumber) {
            labels.removeFirst()
        }
        let port = url.port.map { ":\($0)" } ?? ""
        let target = url.requestTarget
        let mark = target.utf8.firstIndex(of: UInt8(ascii: "?"))
        let segments = segments(of: plain(target[..<(mark ?? target.endIndex)]).lowercased())
        var key: String = ""
        key.reserveCapacity(text.utf8.count)
        for index in labels.indices.reversed() {
            key +=
                labels[index].utf8.first == UInt8(ascii: "[")
                ? labels[index].dropFirst().dropLast() : labels[index]
            if index > 0 { key += "," }
        }
        key += port + ")"
        let path: [Substring] = WARCSessionIDs.strip(segments: segments)
        for segment in path.isEmpty ? [""] : path {
            key += "/"
            key += segment
        }
        guard let mark else { return key }
        let query = WARCSessionIDs.strip(query: plain(target[mark...].dropFirst()).lowercased())
        let parameters = query.split(separator: "&", omittingEmptySubsequences: false)
            .map { $0.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false) }
        let sorted = parameters.sorted(by: precedes).map { $0.joined(separator: "=") }.joined(separator: "&")
        return sorted.isEmpty ? key : key + "?" + sorted
    }

    /// Resolves the dot segments that unescaping revealed, and drops empty ones.
    private static func segments(of path: String) -> [Substring] {
        var segments: [Substring] = []
        let parts = path.utf8.dropFirst().split(
            separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        for segment in parts.map(Substring.init) where segment != "." {
            if segment == "..", !segments.isEmpty { segments.removeLast() } else { segments.append(segment) }
        }
        return segments.filter { !$0.isEmpty }
    }

    /// By name, then by value, as bytes.
    private static func precedes(_ left: [Substring], _ right: [Substring]) -> Bool {
        left.lexicographicallyPrecedes(right) { $0.utf8.lexicographicallyPrecedes($1.utf8) }
    }

    /// Normalizes percent-encoding, so that only bytes that need it are escaped.
    private static func plain(_ text: Substring) -> String {
        var bytes = Array(text.utf8)
        // Decode repeatedly, because a double-escaped URL is the same page.
        while bytes.contains(UInt8(ascii: "%")), case let fewer = PercentEncoding.bytes(bytes),
            fewer.count < bytes.count
        {
            bytes = fewer
        }
        let isSafe = { (byte: UInt8) in
            byte > 0x20 && byte < 0x7F && byte != UInt8(ascii: "%") && byte != UInt8(ascii: "#")
        }
        if bytes.allSatisfy(isSafe) { return String(decoding: bytes, as: UTF8.self) }
        return PercentEncoding.encoded(bytes, keeping: isSafe)
    }

    // MARK: Files

    /// The length of the index's complete lines, and the archive offset at which its last record ends.
    /// Both are 0 if the index names another file, as it does after a rename.
    static func end(ofFile path: String, for file: File, after checkpoint: IndexCheckpoint?) throws(SinkError)
        -> (bytes: Int, offset: Int)
    {
        var head = try LineBlocks(path: path, blockBytes: 4_096)
        guard let lines = try head.next(), let feed = lines.firstIndex(of: 0x0A),
            lines[...feed].suffix(file.end.count).elementsEqual(file.end)
        else { return (0, 0) }
        var bytes = checkpoint?.length ?? 0
        var offset = checkpoint?.archiveLength ?? 0
        var blocks = try LineBlocks(path: path, blockBytes: 1 << 20).part(bytes..<Int.max)
        while let block = try blocks.next() {
            let known = end(of: block)
            (bytes, offset) = (bytes + known.bytes, max(offset, known.offset))
            if known.bytes < block.count { break }
        }
        return (bytes, offset)
    }

    private static func end(of index: [UInt8]) -> (bytes: Int, offset: Int) {
        var (bytes, end) = (0, 0)
        var start = 0
        while let feed = index[start...].firstIndex(of: 0x0A) {
            guard let length = number("length", in: index[start..<feed]),
                let offset = number("offset", in: index[start..<feed])
            else { break }
            end = max(end, offset + length)
            start = feed + 1
            bytes = start
        }
        return (bytes, end)
    }

    private static func number(_ name: String, in line: ArraySlice<UInt8>) -> Int? {
        // Quotes in a URL are escaped, so this key cannot match inside one.
        let key = Array("\"\(name)\":\"".utf8)
        var index = line.startIndex
        while index + key.count < line.endIndex {
            if line[index] == key[0], line[index...].starts(with: key) {
                let digits = line[(index + key.count)...].prefix { 48...57 ~= $0 }
                guard digits.endIndex < line.endIndex, line[digits.endIndex] == UInt8(ascii: "\"") else {
                    return nil
                }
                let value = Int(String(decoding: digits, as: UTF8.self))
                return value.flatMap { $0 < 1 << 48 ? $0 : nil }
            }
            index += 1
        }
        return nil
    }
}
