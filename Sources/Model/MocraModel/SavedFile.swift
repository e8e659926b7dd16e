package import MocraFastPath

/// A response body that is complete, and on disk unless it is `unpublished`.
package final class SavedFile: Sendable {
    /// The directory that was chosen for files.
    package let directory: String
    /// Relative to `directory`, or the name of a shard's member.
    package let path: String
    package let size: Int
    package let hash: ContentHash
    /// Whether the file was saved under another name, because its own was taken.
    package let isRenamed: Bool
    /// Set if the file is in a tar shard.
    package let sample: (shard: String, key: String)?
    /// The writer that holds the body until it gets its place. `path` is then only the name that it asks for.
    package let unpublished: (any Sendable)?

    package init(
        directory: String, path: String, size: Int, hash: ContentHash, isRenamed: Bool,
        sample: (shard: String, key: String)? = nil, unpublished: (any Sendable)? = nil
    ) {
        self.sample = sample
        self.unpublished = unpublished
        self.directory = directory
        self.path = path
        self.size = size
        (self.hash, self.isRenamed) = (hash, isRenamed)
    }

    package static let fieldNames = ["path", "size", "sha256"]
    package static let sampleFieldNames: [String] = ["shard", "key"]

    package func writeFields(to writer: inout JSONWriter) {
        writer.field("path", path)
        writer.field("size", size)
        writer.field("sha256", hash.description)
        guard let sample else { return }
        writer.field("shard", sample.shard)
        writer.field("key", sample.key)
    }

    /// The warning about a name collision; nil without one.
    package func warning(for url: WebURL) -> CrawlWarning? {
        guard isRenamed else { return nil }
        return CrawlWarning("file_renamed", example: "\(url.href) is in \(path)")
    }
}
