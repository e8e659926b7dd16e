import MocraFastPath

/// Which responses are saved as files, and where.
package struct FileSaving: Sendable {
    private static let binary: String = "application/octet-stream"
    /// How much of a body tells its type.
    static let headBytes: Int = 8

    package var directory: String
    /// Nil: every type but HTML.
    package var types: FileTypes?
    /// If there are any, the URL must match one.
    package var patterns: [TextPattern] = []
    /// Types that are saved whatever `types` and `patterns` say.
    package var assetTypes: FileTypes?
    /// Whether every response is saved, pages included.
    var savesAll = false
    /// Whether files go to the run's tar shards. `directory` then only holds large ones while they download.
    package var fillsShards: Bool = false

    package init(directory: String) { self.directory = directory }

    /// A writer for the body; nil if it is not to be saved.
    ///
    /// - Parameter head: The first bytes of the body.
    func writer(for url: WebURL, status: Int, head: [UInt8], header: (String) -> String?) -> FileWriter? {
        // Other successful responses have no body, or only a part of one.
        guard status == 200 || status == 203 else { return nil }
        var type = header("content-type").flatMap(ContentType.parse)
        if type?.essence ?? Self.binary == Self.binary { type = .sniffed(fileStartingWith: head) ?? type }
        let name = FileName(url, type: type, disposition: header("content-disposition"))
        let isChosen =
            (types?.contains(type, name: name) ?? (type?.isHTML != true))
            && (patterns.isEmpty || patterns.contains { $0.firstMatch(in: url.href) != nil })
        guard savesAll || isChosen || assetTypes?.contains(type, name: name) == true else { return nil }
        // Some servers declare a .gz file's own compression as its encoding, which the client has removed.
        let isDecoded =
            header("content-encoding")?.contains("gzip") == true && !head.starts(with: [0x1F, 0x8B])
        return FileWriter(in: directory, name: isDecoded ? name.decompressed : name, defersPublishing: true)
    }

    /// Whether a file that a feed or sitemap names is worth fetching. Its response decides in the end.
    func mayTake(_ url: WebURL, declaredAs declared: String) -> Bool {
        let url = url.foldingSpelling
        guard patterns.isEmpty || patterns.contains(where: { $0.firstMatch(in: url.href) != nil }) else {
            return false
        }
        guard let types, let type = ContentType.parse(declared), type.essence != Self.binary else {
            return true
        }
        return types.touches(group: String(type.essence.prefix { $0 != "/" }))
            || types.contains(type, name: FileName(url, type: type, disposition: nil))
    }

    /// The response's file. A body that was not streamed, such as one from the cache, is written now.
    func file(of response: borrowing Response, patience: UploadPatience? = nil) async throws(OutputFailure)
        -> SavedFile?
    {
        if let file = response.savedCopy { return file }
        guard !fillsShards, let file = try await body(of: response, patience: patience) else { return nil }
        do {
            return try await FileWriter.publish(file)
        } catch {
            throw .file(error)
        }
    }

    /// As `file`, but a local one is still `unpublished`.
    func body(of response: borrowing Response, patience: UploadPatience? = nil) async throws(OutputFailure)
        -> SavedFile?
    {
        if let file = response.download.savedFile { return file }
        guard !response.isTruncated else { return nil }
        let head = response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe Array($0.prefix(Self.headBytes)) }
        }
        guard
            let writer = writer(
                for: response.url, status: response.status, head: head, header: { response.header($0) })
        else { return nil }
        do {
            return try await writer.finish(with: response.bodyCopy(), patience: patience)
        } catch {
            throw .file(error)
        }
    }
}

/// A step could not write to the disk. This ends the run, and the page stays queued.
package enum OutputFailure: Error, CustomStringConvertible {
    case file(SinkError)
    case index(StoreError)

    package var description: String {
        switch self {
        case .file(let error): error.description
        case .index(let error): error.description
        }
    }
}
