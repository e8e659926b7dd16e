package import MocraFastPath

/// A request and its response, for archiving.
package struct ArchivedPage: Sendable {
    package var url: String
    /// When the fetch began.
    package var date: WallClockInstant
    /// The request's head and body, as sent.
    package var request: [UInt8]
    /// The status line and headers as received, including the final empty line.
    package var responseHead: [UInt8]
    /// Without chunk framing.
    package var body: [UInt8]
    /// Set in place of `body`, for one that is too large for memory.
    package var spool: BodySpool?
    /// The content coding that `body` still has; nil if it is decoded.
    package var coding: String?
    /// The gzip data from which `body` was decoded.
    package var gzippedBody: [UInt8]?
    /// The media type of the decoded body; nil if it is uncertain.
    package var payloadType: String?
    /// Whether the request was HEAD, so that the response has no body whatever its headers say.
    package var isHead = false
    package var isTruncated = false
    /// A 304 response to a request that the crawl's history made conditional.
    package var isNotModified = false
    package var isHTTP2 = false
    package var address: InternetAddress?
    /// Additional crawl metadata about the page.
    package var facts: [(name: String, value: String)] = []
    /// Whether its records may wait for a batch, because its host has other URLs to fetch meanwhile.
    package var mayWait: Bool = false

    package var bodyBytes: Int { spool?.size ?? body.count }

    /// Whether other tools would decode a body as mocra has. Some of them know no chained codings, and stop
    /// after the first gzip member. A single, whole member ends with the decoded size (RFC 1952 §2.3.1).
    static func isPortable(_ body: [UInt8], coding: String, decodedBytes: Int) -> Bool {
        guard coding == "gzip" else { return coding == "br" || coding == "zstd" }
        return body.suffix(4).reversed().reduce(0) { $0 << 8 | Int($1) } == decodedBytes
    }
}
