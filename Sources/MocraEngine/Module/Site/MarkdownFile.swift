import FoundationEssentials
import MocraFastPath

/// A page's file in `--markdown-dir`.
struct MarkdownFile: Sendable {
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
        guard let existing = try await writer.existingFile(for: text) else { return try await write() }
        if !existing.isSame { output.replacement = self }
        return existing.file
    }
}
