// Conversions to and from swift-http-types. `RequestWriter` validates the fields later.
public import HTTPTypes

extension FetchRequest {
    /// Converts an `HTTPRequest`. `Host` defaults to its authority.
    ///
    /// The URL goes through the URL Standard's parser: dot segments are resolved, and what has to be
    /// percent-encoded is.
    /// - Errors: `.config` when there is no scheme, authority or path; when these are not of an http or https
    ///   URL, or would be read as another one; and for CONNECT, extended or not.
    public init(_ request: HTTPRequest, body: [UInt8] = []) throws(FetchError) {
        guard request.method != .connect, request.extendedConnectProtocol == nil else {
            throw .configuration("CONNECT requests are not supported: configure a proxy instead")
        }
        guard let scheme = request.scheme, let authority = request.authority, let path = request.path else {
            throw .configuration("a request needs a scheme, an authority and a path to be fetched")
        }
        guard ["http", "https"].contains(scheme.lowercased()) else {
            throw .configuration("the scheme of the request is neither http nor https")
        }
        // Reject bytes that the URL parser would treat as a delimiter or drop.
        guard !authority.isEmpty, authority.utf8.allSatisfy({ Self.isPlain($0) && !"/?@".utf8.contains($0) })
        else {
            throw .configuration("the authority of the request is not a host with or without a port")
        }
        guard path.utf8.first == UInt8(ascii: "/"), path.utf8.allSatisfy(Self.isPlain) else {
            throw .configuration(
                "the path of the request does not start with '/', or has white space, control characters,"
                    + " a backslash or a fragment")
        }
        let url: WebURL
        do {
            url = try WebURL("\(scheme)://\(authority)\(path)")
        } catch {
            throw .configuration(error.description)
        }
        var headers: [HeaderField] = []
        headers.reserveCapacity(request.headerFields.count)
        for field in request.headerFields { headers.append(HeaderField(field.name.rawName, field.value)) }
        self.init(url, method: request.method.rawValue, headers: headers, body: body)
    }

    /// Whether the URL parser neither drops nor reinterprets this byte in any component.
    private static func isPlain(_ byte: UInt8) -> Bool {
        byte > 32 && byte != 127 && byte != UInt8(ascii: "#") && byte != UInt8(ascii: "\\")
    }
}

extension HTTPFetching {
    /// Fetches one response and copies it; see `response(for:)` and `FetchRequest.init(_:body:)`.
    /// - Errors: `FetchError`; `.config` if the request cannot be converted.
    public func response(
        for request: HTTPRequest, body: [UInt8] = []
    ) async throws(FetchError) -> FetchedResponse {
        try await response(for: try FetchRequest(request, body: body))
    }
}

extension HTTPFields {
    /// Converts the fields in order, skipping any whose name is not an HTTP token.
    public init(_ fields: some Sequence<HeaderField>) {
        self.init()
        for field in fields { append(name: field.name, value: field.value) }
    }

    package mutating func append(name: String, value: String) {
        guard let name = HTTPField.Name(name) else { return }
        append(HTTPField(name: name, value: value))
    }
}

extension FetchedResponse {
    /// The fields in swift-http-types' form.
    public var httpFields: HTTPFields { HTTPFields(headers) }

    /// Status and fields in swift-http-types' form.
    public var httpResponse: HTTPResponse {
        HTTPResponse(status: HTTPResponse.Status(code: status), headerFields: httpFields)
    }
}
