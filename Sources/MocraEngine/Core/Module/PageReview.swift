package import MocraFastPath

/// Looks at a parsed response for signs that the crawl does not see what a browser would.
package struct PageReview: Sendable {
    /// A media body up to this size is cheaper to receive than a new connection. Units: bytes.
    private static let unreadBytesMax = 1 << 20

    private let stripsSessionIDs: Bool
    private let bodyBytesMax: Int
    private let isCapped: Bool

    init(_ configuration: EngineConfiguration, hasLegacyDefaults: Bool) {
        stripsSessionIDs = configuration.frontier.stripSessionIDs && !hasLegacyDefaults
        bodyBytesMax = configuration.download.fetch.maxResponseSizeBytes
        isCapped = configuration.download.capsResponses
    }

    /// The size above which a media body is not downloaded; nil if the module may read it.
    @inline(__always)
    func mediaBytesMax(for module: CompiledModule) -> Int? {
        guard module.middleware == nil else { return nil }
        return switch module.media {
        case .read: nil
        case .text: bodyBytesMax
        case .unread: min(Self.unreadBytesMax, bodyBytesMax)
        }
    }

    /// Warns about a body that is truncated, unless nothing would have read the rest.
    package func reportTruncation(
        _ output: inout NodeOutput, of response: borrowing Response, readsAllTypes: Bool
    ) {
        let isHTML = response.isHTML
        guard response.isSuccess, readsAllTypes || isHTML else { return }
        if response.isBodySkipped, response.contentType?.essence != "application/octet-stream" { return }
        let (url, size) = (response.url, max(response.bodyBytes, response.wireBytes))
        let isLimited = response.isBodySkipped || size >= bodyBytesMax
        guard isLimited else { return output.warn(.responseIncomplete(url)) }
        // HTML and JSON may have a higher limit.
        let limit = max(bodyBytesMax, response.withBody { $0.byteCount })
        output.warn(.responseTooLarge(url, limit: limit, isDefault: !isCapped))
    }

    /// Removes session ids from the links of an HTML page. URLs from API responses stay as they are.
    ///
    /// - Parameter isNeeded: Whether a URL's site needs them.
    package func removeSessionIDs(
        _ output: inout NodeOutput, of response: borrowing Response, isNeeded: (WebURL) -> Bool
    ) {
        guard stripsSessionIDs, output.hasRequests, response.isHTML else { return }
        // A plain reference has no parameters but those of its base.
        if let links = output.links, output.listedRequests.isEmpty, !SessionIDs.mayOccur(in: links.base),
            !links.resolved.contains(where: SessionIDs.mayOccur)
        {
            return
        }
        let removal = SessionIDs.removal(from: output.requests, on: response.url) {
            var cookies = ""
            response.forEachHeader { name, value in
                if name.lowercased() == "set-cookie" { cookies += value }
            }
            return cookies
        }
        guard var requests = removal else { return }
        for index in requests.indices where requests[index].writtenURL != nil && isNeeded(requests[index].url)
        {
            requests[index].url = requests[index].writtenURL.take() ?? requests[index].url
        }
        output = output.replacing(requests: requests, items: output.items)
    }
}
