import MocraFastPath

/// A page's file in `--markdown-dir`.
struct MarkdownFile: Sendable {
    let directory: String
    let url: WebURL
    let text: [UInt8]

    private var writer: FileWriter { FileWriter(in: directory, name: FileName(markdownOf: url)) }

    @discardableResult
    func write() async throws(SinkError) -> SavedFile { try await writer.finish(with: text) }

    /// Writes the file unless the page has one already. If that one differs, the output gets its replacement.
    func writeIfNew(_ output: inout NodeOutput) async throws(SinkError) -> SavedFile {
        guard let existing = try await writer.existingFile(for: text) else { return try await write() }
        if !existing.isSame { output.replacement = self }
        return existing.file
    }
}
