import FoundationEssentials
import Glibc
import MocraFastPath

/// A page's file in `--markdown-dir`.
struct MarkdownFile: Sendable {
    static let pathField: String = "markdown_path"

    let directory: String
    let url: WebURL
    let text: [UInt8]

    private var writer: FileWriter {
        FileWriter(in: directory, name: FileName(markdownOf: url)) { isOwn($0) }
    }

    /// Whether a file has the front matter that mocra writes for this URL.
    private func isOwn(_ file: [UInt8]) -> Bool {
        let found = Self.frontMatter(of: file)
        return found.first == Self.frontMatter(of: text).first && Self.hasHash(found)
    }

    private static func hasHash(_ frontMatter: [ArraySlice<UInt8>]) -> Bool {
        frontMatter.contains { $0.starts(with: "content_hash: \"".utf8) }
    }

    /// The path of a URL's file within the directory, unless another file has that name.
    static func usualPath(of url: WebURL) -> String {
        let name = FileName(markdownOf: url)
        return (name.directories + [name.alternative(0)]).joined(separator: "/")
    }

    /// The path that an item names.
    static func path(inItem line: [UInt8]) -> String? {
        let path = (try? JSONDocument(line.span, faults: ExtractionFaults()))?.root[pathField]
        return path?.kind == .string ? path?.text : nil
    }

    /// Whether mocra has written a file for this URL, and nobody has changed its text or added a field.
    /// Returns the file without its `LocalLinks` if so.
    static func original(of file: [UInt8], _ url: WebURL) -> [UInt8]? {
        if isUnedited(file, of: url) { return file }
        let restored: [UInt8] = LocalLinks.removing(from: file)
        return isUnedited(restored, of: url) ? restored : nil
    }

    /// The URL that a file's front matter names.
    static func url(in file: [UInt8]) -> WebURL? {
        let prefix = "url: \"".utf8
        guard let line = frontMatter(of: file).first, line.starts(with: prefix) else { return nil }
        let quoted = String(decoding: line.dropFirst(prefix.count).dropLast(), as: UTF8.self)
        return try? WebURL(quoted.replacing("\\\\", with: "\\"))
    }

    /// Nil for anything but a regular file of a page's size. It blocks.
    static func read(_ path: String) -> [UInt8]? {
        var status = stat()
        guard unsafe lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG,
            status.st_size <= 256 << 20
        else { return nil }
        return try? FileDescriptor(path, flags: O_RDONLY).read(bytesMax: status.st_size)
    }

    private static func isUnedited(_ file: [UInt8], of url: WebURL) -> Bool {
        guard let end = file.firstRange(of: Array("\n---\n\n".utf8))?.upperBound else { return false }
        let found = frontMatter(of: file)
        let names = ["url", "title", "content_hash", PageContent.leftOutField] + PageMetadata.fieldNames
        guard found.allSatisfy({ line in names.contains { line.starts(with: "\($0): ".utf8) } }) else {
            return false
        }
        // The content may lack the file's last line feed.
        return [file[end...], file[end...].dropLast()].contains { body in
            let content = PageContent(body: String(decoding: body, as: UTF8.self))
            let expected = Array(content.withFrontMatter(url: url, title: nil).utf8)
            return expected.reversed().starts(with: file[end...].reversed())
                && frontMatter(of: expected).allSatisfy(found.contains)
        }
    }

    /// Whether a directory has any page's file, at any depth. Symbolic links in it are not followed.
    static func exists(below directory: String) -> Bool {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        for name in names where !name.hasPrefix(".") {
            let path = directory + "/" + name
            guard (try? FileManager.default.destinationOfSymbolicLink(atPath: path)) == nil else { continue }
            if name.hasSuffix(".md"), let file = FileManager.default.contents(atPath: path),
                hasHash(frontMatter(of: [UInt8](file)))
            {
                return true
            }
            if exists(below: path) { return true }
        }
        return false
    }

    /// Its lines, of which the first has the URL. git may have changed their ends.
    private static func frontMatter(of file: [UInt8]) -> [ArraySlice<UInt8>] {
        let lines = file.split(maxSplits: 64) { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }
        let rule = ArraySlice("---".utf8)
        return lines.first == rule ? Array(lines.dropFirst().prefix { $0 != rule }) : []
    }

    @discardableResult
    func write() async throws(SinkError) -> SavedFile { try await writer.finish(with: text) }

    /// Writes the file unless the page has one already. If that one differs, the output gets its replacement.
    func writeIfNew(_ output: inout NodeOutput) async throws(SinkError) -> SavedFile {
        guard let existing = try await existingFile() else { return try await write() }
        if !existing.isSame { output.notes[.replacement] = self }
        return existing.file
    }

    /// Writes the file unless it has this text already.
    func update() async throws(SinkError) -> SavedFile {
        if let existing = try await existingFile(), existing.isSame { return existing.file }
        return try await write()
    }

    /// The page's file, and whether it has this text apart from its `LocalLinks`.
    private func existingFile() async throws(SinkError) -> (file: SavedFile, isSame: Bool)? {
        guard let existing = try await writer.existingFile(for: text) else { return nil }
        guard !existing.isSame else { return existing }
        let path: String = directory + "/" + existing.file.path
        return (
            existing.file, await BlockingPool.disk.run { Self.read(path).map(LocalLinks.removing) == text }
        )
    }
}

extension RowWriter {
    mutating func file(_ file: MarkdownFile?) {
        text(file?.directory ?? "")
        text(file?.url.href ?? "")
        blob(file?.text ?? [])
    }
}

extension MarkdownFile {
    /// Reads what `RowWriter.file` has written.
    init?(_ reader: inout RowReader) throws(RowError) {
        let (directory, href, text) = (try reader.text(), try reader.text(), try reader.blob())
        guard let url = try? WebURL(href) else { return nil }
        self.init(directory: directory, url: url, text: text)
    }
}

extension Note<MarkdownFile> {
    /// The new text of the page's existing file. A recrawl writes it unless it withholds the page.
    static let replacement: Note = Note()
}
