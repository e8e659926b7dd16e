package import MocraFastPath

/// How large a run's bodies may be, and what a body needs on its way to the disk.
package final class SpoolLimits: Sendable {
    /// The largest body that is spooled for an archive or a conversion, without being saved.
    static let spooledBytesMax: Int = 1 << 30

    /// The defaults for a request without limits of its own.
    let timeoutMs: Int
    let bodyBytesMax: Int
    let fileBytesMax: Int?
    package let space: DiskSpace
    /// Where a body that is not saved may wait, the best first.
    let directories: [String]
    let patience: UploadPatience?
    /// Whether the run has reached its time limit.
    let isOvertime: @Sendable () -> Bool
    /// Ends the run. The fetch then fails as cancelled, which leaves its page queued.
    let fail: @Sendable (SinkError) -> Void

    package init(
        _ configuration: EngineConfiguration, _ fetch: FetchConfiguration, directories: [String],
        patience: UploadPatience?, isOvertime: @escaping @Sendable () -> Bool,
        fail: @escaping @Sendable (SinkError) -> Void
    ) {
        timeoutMs = fetch.timeoutMs
        bodyBytesMax = fetch.maxResponseSizeBytes
        fileBytesMax = configuration.download.maxFileSizeBytes
        space = DiskSpace(reserveBytes: configuration.store.diskReserveBytes)
        self.directories = directories
        self.patience = patience
        self.isOvertime = isOvertime
        self.fail = fail
    }

    /// The most of a response's body that stays in memory.
    func memoryBytesMax(for request: FetchRequest, _ type: ContentType?) -> Int {
        let parsed =
            type?.isHTML == true
            ? request.htmlBytesMax
            : type?.isJSON == true || type?.isJSONLines == true ? request.jsonBytesMax : nil
        return parsed ?? request.bodyBytesMax ?? bodyBytesMax
    }
}

/// Who needs the bodies of a step, besides the rules that save them.
package struct BodyUse: Sendable {
    /// Whether a sink takes every response.
    package var isArchived: Bool = false
    package var convertsDocuments: Bool = false
    /// Whether a body that is not saved ends at the limit for memory.
    package var isCapped: Bool = true
    /// Whether something reads, from memory, a body of any type that was saved, or one that was not.
    package var readsSavedBodies: Bool = false
    package var readsOtherBodies: Bool = false
    /// The same for text. HTML, XML and JSON always count as read.
    package var readsText: Bool = false

    package init() {}

    package var maySpool: Bool { !isCapped && (isArchived || convertsDocuments) }

    /// Whether a response that is too large for memory, and is not saved, goes to a spool. Audio and video do
    /// not, and neither does a body of unknown length, which may be endless.
    func spools(_ response: OwnedAnswer, of url: WebURL) -> Bool {
        guard maySpool, response.status == 200,
            DownloadMachine.length(in: response.headers) ?? .max <= SpoolLimits.spooledBytesMax
        else { return false }
        let type = response.declaredType
        guard !["audio/", "video/"].contains(where: { type?.essence.hasPrefix($0) == true }) else {
            return false
        }
        guard !isArchived else { return true }
        let disposition = CacheRules.value("content-disposition", response.headers)
        let ending: String? =
            FileName(url, type: nil, disposition: disposition).ending
            ?? FileName(url, type: nil, disposition: nil).ending
        let format = unsafe DocumentFormat.of(
            body: response.body.span.bytes, type: type, name: "." + (ending ?? ""))
        if let format { return format != .unsupported }
        // Only its first bytes can tell, so it is requested again and judged by those.
        return response.isBodySkipped && ending == nil && type?.essence == ContentType.binary
    }

    func reads(_ type: ContentType?, at url: WebURL, isSaved: Bool) -> Bool {
        guard let type, !(isSaved ? readsSavedBodies : readsOtherBodies) else { return true }
        // A sitemap may be compressed, or plain text.
        if url.path.hasSuffix(".xml.gz") || url.path.contains("sitemap") { return true }
        return type.isHTML || type.isXML || type.isJSON || readsText && type.isText
    }
}

extension OwnedAnswer {
    var declaredType: ContentType? { ContentType.field(in: headers).flatMap(ContentType.parse) }
}
