import MocraFastPath

/// What becomes of the item of a page whose text other pages may have.
enum CopyFate: Sendable {
    case write
    case drop
    /// The item waits until the run knows all pages.
    case hold
}

/// Knows which pages of a run have items, and their text.
///
/// Isolation: the thread of a page's step.
protocol CopyJudge: Sendable {
    /// Whether a page may lose its item without naming a canonical page.
    var comparesAllPages: Bool { get }

    /// Also completes the page's details, and notes in `output` what the run has learned from it.
    func fate(of page: inout HeldCopy, _ response: borrowing Response, _ output: inout NodeOutput)
        throws(StoreError) -> CopyFate
}

/// A page that may be a copy, with the work that its step has left undone.
struct HeldCopy: Sendable {
    /// The name of the rows that hold them, in the table `meta` of a run without a history.
    static let rowName: String = "copy"

    let url: WebURL
    /// Nil unless it names another URL as canonical.
    let canonical: WebURL?
    var text: DocumentText
    var contentHash: ContentHash?
    /// Its item names the file's usual path.
    var file: MarkdownFile?

    /// Finishes a page that has turned out to be no copy, and returns its item. Nil if it is an exact
    /// duplicate of another page.
    func publish(_ line: [UInt8], _ duplicates: DuplicateIndex?, tracksChanges: Bool) async throws -> [UInt8]?
    {
        if let duplicates, let contentHash,
            try await !duplicates.claim(contentHash, for: url, tracksChanges: tracksChanges)
        {
            return nil
        }
        guard let path = try await file?.update().path else { return line }
        return line.replacing(Self.member(MarkdownFile.usualPath(of: url)), with: Self.member(path))
    }

    private static func member(_ path: String) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field(MarkdownFile.pathField, path)
        writer.endObject()
        return Array(writer.bytes.dropFirst().dropLast())
    }
}

extension HeldCopy {
    init(_ reader: inout RowReader) throws(RowError) {
        let (own, other) = (try reader.text(), try reader.text())
        guard let url = try? WebURL(own) else {
            throw RowError(reason: "an invalid URL", offset: reader.offset)
        }
        self.init(url: url, canonical: try? WebURL(other), text: try DocumentText(&reader))
        contentHash = ContentHash(stored: try reader.blob())
        file = try MarkdownFile(&reader)
    }

    func write(to writer: inout RowWriter) {
        writer.text(url.href)
        writer.text(canonical?.href ?? "")
        text.write(to: &writer)
        writer.blob(contentHash?.bytes ?? [])
        writer.file(file)
    }
}

extension Note<any CopyJudge> {
    /// Set if the run drops copies.
    static let copyJudge: Note = Note()
}

extension Note<HeldCopy> {
    /// Set if the page's item must wait for the other pages.
    static let heldCopy: Note = Note()
}
