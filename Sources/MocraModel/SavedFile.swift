package import MocraFastPath

/// A response body that is complete on disk.
package final class SavedFile: Sendable {
    /// The directory that was chosen for files.
    package let directory: String
    /// Relative to `directory`.
    package let path: String
    package let size: Int
    package let hash: ContentHash
    /// Whether the file was saved under another name, because its own was taken.
    package let isRenamed: Bool

    package init(directory: String, path: String, size: Int, hash: ContentHash, isRenamed: Bool) {
        self.directory = directory
        self.path = path
        self.size = size
        (self.hash, self.isRenamed) = (hash, isRenamed)
    }

    package static let fieldNames = ["path", "size", "sha256"]

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("path", path)
        writer.field("size", size)
        writer.field("sha256", hash.description)
    }

    /// The warning about a name collision; nil without one.
    package func warning(for url: WebURL) -> CrawlWarning? {
        guard isRenamed else { return nil }
        return CrawlWarning(
            code: "file_renamed", example: "\(url.href) is in \(path)",
            cause: "files got another name because theirs was taken", remedy: "use the paths in the items")
    }
}
