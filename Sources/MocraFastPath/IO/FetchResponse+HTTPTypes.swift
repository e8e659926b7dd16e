public import HTTPTypes

extension FetchResponse {
    /// Status and fields in swift-http-types' form, copied out of the response.
    public borrowing func httpResponse() -> HTTPResponse {
        var fields = HTTPFields()
        forEachHeader { fields.append(name: $0, value: $1) }
        return HTTPResponse(status: HTTPResponse.Status(code: status), headerFields: fields)
    }
}

extension FetchStream {
    /// Status and fields in swift-http-types' form.
    public borrowing func httpResponse() -> HTTPResponse {
        HTTPResponse(status: HTTPResponse.Status(code: status), headerFields: HTTPFields(headers))
    }
}
