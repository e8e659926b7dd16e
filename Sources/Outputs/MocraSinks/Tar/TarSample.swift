import MocraFastPath

/// A file and its metadata, which a WebDataset shard stores as the members `KEY.ext` and `KEY.json`.
package struct TarSample: Sendable {
    static let metadataSuffix: String = ".json"
    /// The metadata begins with the hash, so that a resume finds it without parsing.
    static let hashPrefix: [UInt8] = Array("{\"sha256\":\"".utf8)

    /// A larger JSON file is not checked, and so is no `json` member.
    private static let jsonBytesMax: Int = 32 << 20

    /// 32 hexadecimal digits.
    let key: String
    let file: SavedFile
    let body: FileWriter
    let metadata: [UInt8]
    private let memberExtension: String?

    /// Nil unless the file waits for its place.
    ///
    /// - Parameters:
    ///   - identity: What the key is derived from.
    ///   - memberExtension: Replaces the file's own.
    ///   - describe: Writes the metadata's members after `sha256` and `size`.
    package init?(
        _ file: SavedFile, identity: String, memberExtension: String? = nil,
        describe: (inout JSONWriter) -> Void
    ) {
        guard let body = file.unpublished as? FileWriter else { return nil }
        key = URLFingerprint(Array(identity.utf8).span).description
        self.file = file
        self.body = body
        self.memberExtension = memberExtension
        var writer = JSONWriter(capacity: 512)
        writer.beginObject()
        writer.field("sha256", file.hash.description)
        writer.field("size", file.size)
        describe(&writer)
        writer.endObject()
        metadata = writer.bytes
    }

    /// Whether all files may have this extension. Some of the readers' decoders run code.
    package static func accepts(extension ending: String) -> Bool {
        ending == "bin" || FileType.withExtension(ending) != nil
    }

    /// Readers choose a decoder by the extension, and stop at a member that it cannot decode. Blocks.
    func bodySuffix() throws(FileDescriptor.Failure) -> String {
        switch memberExtension ?? body.name.knownExtension ?? "bin" {
        case "txt": try isUTF8() ? ".txt" : ".bin"
        case "json": try isJSON() ? ".body" + Self.metadataSuffix : ".bin"
        case let other: "." + other
        }
    }

    private func isUTF8() throws(FileDescriptor.Failure) -> Bool {
        var isValid = true
        var rest: [UInt8] = []
        try body.forEachPiece { piece throws(FileDescriptor.Failure) in
            guard isValid else { return }
            let bytes = rest + piece
            // The last character may continue in the next piece.
            let end = bytes.suffix(4).lastIndex { $0 & 0xC0 != 0x80 } ?? bytes.count
            isValid = (try? UTF8Span(validating: bytes.span.extracting(first: end))) != nil
            rest = Array(bytes[end...])
        }
        return isValid && String(validating: rest, as: UTF8.self) != nil
    }

    private func isJSON() throws(FileDescriptor.Failure) -> Bool {
        guard file.size <= Self.jsonBytesMax else { return false }
        var bytes: [UInt8] = []
        try body.forEachPiece { piece throws(FileDescriptor.Failure) in bytes += piece }
        // The readers skip a byte order mark.
        let text = String(
            validating: bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0), as: UTF8.self)
        return text.flatMap { try? JSONDocument($0) } != nil
    }
}

/// A sink that takes saved files instead of items.
package protocol SampleSink: ArchiveSink {
    /// Returns the file with its place, once it is written. In a durable run, it is then also synced.
    func add(_ sample: TarSample) async throws(SinkError) -> SavedFile
}
