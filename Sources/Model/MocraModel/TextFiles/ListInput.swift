package import MocraFastPath

/// One row of a list. It travels with its request through redirects, and ends as exactly one item.
///
/// ```
/// URL | line | attempt | 1 for a bare domain, else 0 | problem | text as JSON | other cells as JSON
/// ```
/// Tabs separate the parts. Seed files and requests store this form.
package struct ListInput: Sendable, Equatable {
    /// The longest row that is fetched. Its stored form, which has the URL twice, fits a seed file's line.
    package static let bytesMax: Int = 32 << 10
    /// The URL of an invalid input. It is never fetched, and needs no lookup.
    package static let invalidURL: Request = "http://0.0.0.0/"
    private static let note: RequestNote<String> = RequestNote(.listInput)

    package let url: WebURL
    /// The row's first line in its file, or its position among a task's seeds. From 1.
    package var line: Int
    /// Starts at 1. Each retry of failed URLs adds one.
    package var attempt: Int = 1
    /// Whether the input had neither a scheme nor a port, and `url` has `https`.
    package let isBareDomain: Bool
    /// Why the input is invalid. Empty if it is valid.
    package let problem: String
    /// The input as it was given, as a JSON string.
    package let textJSON: String
    /// A JSON object. Empty unless the list is a table.
    package let columnsJSON: String

    /// - Parameters:
    ///   - columns: The other cells of a table's row, with their names.
    ///   - problem: Makes the input invalid, whatever its text.
    package init(
        _ text: String, line: Int, columns: [(name: String, cell: String)]? = nil, problem: String? = nil
    ) {
        // Encoding only makes a row longer, so one that is too long already is not encoded.
        let rawBytes = (columns ?? []).reduce(text.utf8.count) {
            $0 + $1.name.utf8.count + $1.cell.utf8.count
        }
        var text = rawBytes > Self.bytesMax ? String(decoding: text.utf8.prefix(2_048), as: UTF8.self) : text
        var columns = rawBytes > Self.bytesMax ? "" : columns.map { Self.json($0, rawBytes: rawBytes) } ?? ""
        var quoted: String = Self.json(text)
        var parsed = Result { () throws(SeedList.InvalidURL) in try SeedList.url(inCell: text) }
        let length = max(quoted.utf8.count, (try? parsed.get())?.href.utf8.count ?? 0)
        if max(rawBytes, length + columns.utf8.count) > Self.bytesMax {
            parsed = .failure(.init(message: "the row is longer than \(HumanText.bytes(Self.bytesMax))"))
            (text, columns) = (String(decoding: text.utf8.prefix(2_048), as: UTF8.self), "")
            quoted = Self.json(text)
        }
        if let problem { parsed = .failure(.init(message: problem)) }
        switch parsed {
        case .success(let valid):
            (url, self.problem) = (valid, "")
            isBareDomain = Seed(valid, writtenAs: text).isBareDomain
        case .failure(let error):
            (url, isBareDomain) = (Self.invalidURL.url, false)
            self.problem = HumanText.printable(error.message)
            if text.contains("@") { quoted = Self.json(Redaction.text(text)) }
        }
        self.line = line
        textJSON = quoted
        columnsJSON = columns
    }

    /// Decodes the stored form that the `encoded` property produces. Returns nil for any other string.
    package init?(encoded: String) {
        let bytes = encoded.utf8.span
        var parts: [String] = []
        parts.reserveCapacity(7)
        var start: Int = 0
        while start <= bytes.count {
            let end: Int = bytes.position(of: 0x09, from: start)
            parts.append(String(copying: bytes.extracting(start..<end)))
            start = end + 1
        }
        guard parts.count == 7, let url = try? WebURL(parts[0]), let line = Int(parts[1]),
            let attempt = Int(parts[2])
        else { return nil }
        self.url = url
        self.line = line
        self.attempt = attempt
        isBareDomain = parts[3] == "1"
        problem = parts[4]
        textJSON = parts[5]
        columnsJSON = parts[6]
    }

    /// The input of a list's request, or of a redirect that it led to.
    package init?(_ request: Request) {
        guard request.has(.listInput), let encoded = request.notes[Self.note] else { return nil }
        self.init(encoded: encoded)
    }

    package var encoded: String {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(url.href.utf8.count + textJSON.utf8.count + columnsJSON.utf8.count + 32)
        encode(to: &bytes)
        return String(copying: bytes.span)
    }

    /// Appends `encoded`.
    func encode(to bytes: inout [UInt8]) {
        func append(_ part: String) {
            bytes.append(0x09)
            bytes.append(text: part)
        }
        bytes.append(text: url.href)
        append(String(line))
        append(String(attempt))
        append(isBareDomain ? "1" : "0")
        append(problem)
        append(textJSON)
        append(columnsJSON)
    }

    package var isValid: Bool { problem.isEmpty }
    package var seed: Seed { Seed(url, isBareDomain: isBareDomain) }

    /// The names of the other cells.
    package var columnNames: [String] { (try? JSONDocument(columnsJSON).root.names) ?? [] }

    /// Stores this input in the request and salts the request's identity, so that two inputs with the same
    /// URL are not duplicates.
    package func attach(to request: inout Request) {
        request.notes[Self.note] = encoded
        let salt = URLFingerprint(Array("\(line) \(attempt) \(textJSON)".utf8).span).low | 1
        request.work = RequestWork(salt: salt, isValid ? .listInput : [.listInput, .unfetched])
    }

    private static func json(_ text: String) -> String {
        var writer = JSONWriter(capacity: text.utf8.count + 2)
        writer.string(text)
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    private static func json(_ columns: [(name: String, cell: String)], rawBytes: Int) -> String {
        var writer = JSONWriter(capacity: rawBytes + 6 * columns.count)
        writer.beginObject()
        for (name, cell) in columns { writer.field(name, cell) }
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }
}
