// Requests with query parameters, form fields, JSON or files.

public import MocraFastPath

extension Request {
    /// A GET request with these parameters appended to the URL's own: `Request(search, query: ["q": "tea"])`.
    ///
    /// Errors: `URLError.tooLong`.
    public init(_ url: WebURL, query: KeyValuePairs<String, String>) throws(URLError) {
        let parts = [String(url.query ?? ""), FormEncoding.text(Array(query))]
        self.init(try url.withQuery(parts.filter { !$0.isEmpty }.joined(separator: "&")))
    }

    /// A POST request with these fields, as a form sends them.
    public init(_ url: WebURL, form: KeyValuePairs<String, String>) {
        self.init(url, post: Array(FormEncoding.text(Array(form)).utf8), FormEncoding.type)
    }

    /// A POST request with a value as JSON. Dates are ISO 8601, data is base64.
    ///
    /// Errors: `JSONEncodingError`.
    public init(_ url: WebURL, json: some Encodable) throws(JSONEncodingError) {
        self.init(url, post: try EncodedJSON(json).bytes, "application/json")
    }

    /// A POST request with fields and files (`multipart/form-data`, RFC 7578).
    public init(_ url: WebURL, parts: [FormPart]) {
        let (body, type) = FormEncoding.multipart(parts)
        self.init(url, post: body, type)
    }

    init(_ url: WebURL, post body: [UInt8], _ type: String) {
        self.init(url)
        method = "POST"
        headers = [HeaderField("Content-Type", type)]
        self.body = body
    }
}

/// A field of a form, or a file in it.
public struct FormPart: Sendable, Hashable {
    public var name: String
    public var content: [UInt8]
    /// The file's name; nil for a plain field.
    public var filename: String?
    /// Its media type; nil for a field.
    public var contentType: String?

    /// A field.
    public init(_ name: String, _ value: String) {
        self.name = name
        content = Array(value.utf8)
    }

    /// A file.
    public init(
        _ name: String, file: [UInt8], named filename: String, type: String = "application/octet-stream"
    ) {
        self.name = name
        content = file
        self.filename = filename
        contentType = type
    }
}

extension FormEncoding {
    /// Encodes `multipart/form-data`. The boundary is derived from the content, so that identical requests
    /// are deduplicated.
    ///
    /// Source: HTML Standard, section 4.10.21.7.
    static func multipart(
        _ parts: [FormPart], in encoding: URLQueryEncoding = .utf8
    ) -> (body: [UInt8], type: String) {
        let contents = Array(parts.map(\.content).joined())
        var seed = URLFingerprint(contents.span)
        var boundary = Self.boundary(seed)
        while contents.contains(boundary) {
            seed = URLFingerprint(boundary.span)
            boundary = Self.boundary(seed)
        }
        var body: [UInt8] = []
        for part in parts {
            body += "--".utf8 + boundary
            body += partHead(name: part.name, filename: part.filename, type: part.contentType, in: encoding)
            body += part.content + "\r\n".utf8
        }
        body += "--".utf8 + boundary + "--\r\n".utf8
        return (body, "multipart/form-data; boundary=\(String(decoding: boundary, as: UTF8.self))")
    }

    private static func boundary(_ seed: URLFingerprint) -> [UInt8] {
        Array("mocra-\(String(seed.high, radix: 36))-\(String(seed.low, radix: 36))".utf8)
    }
}

extension WebURL {
    /// This URL with its query replaced, and without credentials or a fragment.
    package func withQuery(_ query: String) throws(URLError) -> WebURL {
        try WebURL("\(origin)\(path)" + (query.isEmpty ? "" : "?\(query)"))
    }
}
