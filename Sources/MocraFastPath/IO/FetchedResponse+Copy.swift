extension FetchedResponse {
    /// Copies a leased response without releasing it.
    public init(copying response: borrowing FetchResponse, from url: WebURL) {
        var headers: [HeaderField] = []
        response.forEachHeader { headers.append(HeaderField($0, $1)) }
        self.init(
            url: url, status: response.status, headers: headers, body: response.bodyCopy(),
            timing: response.timing, isTruncated: response.isTruncated, isHTTP2: response.isHTTP2)
        wireBytes = response.wireBytes
        tls = response.tls
    }
}

extension Fetcher: HTTPFetching {
    /// Fetches one response and copies it; its buffers are given back before this returns.
    /// - Errors: `FetchError`; `.cancelled` when the task was cancelled, at whatever point.
    public func response(for request: FetchRequest) async throws(FetchError) -> FetchedResponse {
        let response = try await fetch(request)
        return FetchedResponse(copying: response, from: request.url)
    }
}
