import MocraFastPath

/// A file and its metadata, which a WebDataset shard stores as the members `KEY.ext` and `KEY.json`.
package struct TarSample: Sendable {
    static let metadataSuffix: String = ".json"
    /// The metadata begins with the hash, so that a resume finds it without parsing.
    static let hashPrefix: [UInt8] = Array("{\"sha256\":\"".utf8)

    /// 32 hexadecimal digits.
    let key: String
    let file: SavedFile
    let body: FileWriter
    let metadata: [UInt8]

    /// Nil unless the file waits for its place.
    ///
    /// - Parameters:
    ///   - identity: What the key is derived from.
    ///   - describe: Writes the metadata's members after `sha256` and `size`.
    package init?(_ file: SavedFile, identity: String, describe: (inout JSONWriter) -> Void) {
        guard let body = file.unpublished as? FileWriter else { return nil }
        key = URLFingerprint(Array(identity.utf8).span).description
        self.file = file
        self.body = body
        var writer = JSONWriter(capacity: 512)
        writer.beginObject()
        writer.field("sha256", file.hash.description)
        writer.field("size", file.size)
        describe(&writer)
        writer.endObject()
        metadata = writer.bytes
    }

    /// Readers choose a decoder by the extension, and some decoders run code, so only those of known types
    /// are used.
    var bodySuffix: String {
        let suffix = "." + (body.name.knownExtension ?? "bin")
        return suffix == Self.metadataSuffix ? ".body" + suffix : suffix
    }
}

/// A sink that takes saved files instead of items.
package protocol SampleSink: ArchiveSink {
    /// Returns the file with its place, once it is written. In a durable run, it is then also synced.
    func add(_ sample: TarSample) async throws(SinkError) -> SavedFile
}
