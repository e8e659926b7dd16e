import MocraFastPath

/// A step's `request` key: the template for its requests.
struct DeclaredRequest: Sendable {
    typealias Member = (name: String, value: DeclaredTemplate)

    enum Body: Sendable {
        case text(DeclaredTemplate)
        case form([Member])
        case json(DeclaredBody)
    }

    /// Nil if the step's URLs come from links or seeds.
    var url: DeclaredTemplate?
    var method: String?
    var downloader: String?
    var headers: [Member] = []
    var query: [Member] = []
    var body: Body?
    /// Encodes `query` and `form`. Nil uses the encoding of the item's page, if that is on the same host.
    var encoding: URLQueryEncoding?
    var trustedOrigins: TrustedOrigins = TrustedOrigins()

    /// The same request without its method and body.
    var asGet: DeclaredRequest {
        guard body != nil || method != nil else { return self }
        var request = self
        (request.method, request.body) = (nil, nil)
        request.headers.removeAll { $0.name.lowercased().hasPrefix("content-") }
        return request
    }

    var hasPassword: Bool {
        guard case .form(let members)? = body else { return false }
        return members.contains { LoginForm.isPasswordName($0.name) }
    }

    /// Whether any of its templates uses an input.
    var needsInput: Bool {
        let templates = headers.map(\.value) + query.map(\.value) + (url.map { [$0] } ?? [])
        return templates.contains { !$0.inputs.isEmpty } || body?.needsInput ?? false
    }

    /// Whether a secret or an environment variable is sent without regard to `trustedOrigins`.
    var sendsSecretToAnyOrigin: Bool {
        let unbound = query + headers.filter { !$0.value.hasSecret && HeaderPrivacy(of: $0.name) != .bound }
        if unbound.contains(where: \.value.hasLocalValue) { return true }
        guard let body, !body.hasSecret else { return false }
        return body.hasLocalValue
    }

    /// Builds a request for `link`, or for `url` if that is nil.
    ///
    /// Errors: `DeclaredError` if a placeholder has no value, or the result is not a valid request.
    func request(
        to link: WebURL? = nil, _ input: DeclaredInput, page: String? = nil
    ) throws(DeclaredError) -> Request {
        var target: WebURL
        if let link { target = link } else { target = try address(input, page) }
        let encoding = encoding ?? input.encoding(for: target)
        // A parameter that the URL already has, as from a link or pagination, wins.
        for (name, value) in query where target.parameter(name) == nil {
            target = try target.setting(name, try value.text(input, page: page), in: encoding)
        }
        var request = Request(target)
        if let downloader { request.downloader = downloader }
        // Most links have nothing that depends on trust, and `origin` allocates.
        let isTrusted = (!headers.isEmpty || body != nil) && trustedOrigins.contains(target.origin)
        for (name, value) in headers {
            if !isTrusted, value.hasSecret || HeaderPrivacy(of: name) == .bound { continue }
            let field = HeaderField(name, try value.text(input, page: page))
            guard !field.value.utf8.contains(where: { $0 < 0x20 && $0 != 9 || $0 == 0x7F }) else {
                throw DeclaredError(message: "the value of header field \(name) has control characters")
            }
            request.headers.append(field)
        }
        if let body {
            // A secret goes only to trusted origins.
            guard isTrusted || !body.hasSecret else {
                throw DeclaredError(message: "the body has a secret, which is not sent to \(target.origin)")
            }
            let (bytes, type) = try body.bytes(input, page, encoding)
            request.body = bytes
            if body.hasSecret { request.notes[Redirects.boundBody] = "yes" }
            if let type, !headers.contains(where: { $0.name.lowercased() == "content-type" }) {
                request.headers.append(HeaderField("Content-Type", type))
            }
        }
        if let method = method ?? (body == nil ? nil : "POST") { request.method = method }
        return request
    }

    private func address(_ input: DeclaredInput, _ page: String?) throws(DeclaredError) -> WebURL {
        guard let url else { throw DeclaredError(message: "the step's request has no url") }
        let text = try url.text(input, page: page, isURL: true)
        do {
            return try WebURL(text)
        } catch {
            throw DeclaredError(message: "\(Redaction.text(text).debugDescription): \(error)")
        }
    }
}

extension DeclaredRequest.Body {
    var hasSecret: Bool { templates.contains(where: \.hasSecret) }
    var hasLocalValue: Bool { templates.contains(where: \.hasLocalValue) }
    var needsInput: Bool { templates.contains { !$0.inputs.isEmpty } }

    fileprivate var templates: [DeclaredTemplate] {
        switch self {
        case .text(let text): [text]
        case .form(let members): members.map(\.value)
        case .json(let body): body.templates
        }
    }

    fileprivate func bytes(
        _ input: DeclaredInput, _ page: String?, _ encoding: URLQueryEncoding
    ) throws(DeclaredError) -> ([UInt8], type: String?) {
        switch self {
        case .text(let text): return (Array(try text.text(input, page: page).utf8), nil)
        case .form(let members):
            var fields: [(String, String)] = []
            for (name, value) in members { fields.append((name, try value.text(input, page: page))) }
            return (Array(FormEncoding.text(fields, in: encoding).utf8), FormEncoding.type)
        case .json(let body):
            var writer = JSONWriter()
            try body.write(to: &writer, input, page)
            return (writer.bytes, "application/json")
        }
    }
}

/// A JSON body with placeholders in its strings. A string that is only `"{{input.id}}"` keeps that field's
/// type.
indirect enum DeclaredBody: Sendable {
    case value(DeclaredValue)
    case template(DeclaredTemplate)
    case array([DeclaredBody])
    case object([(name: String, value: DeclaredBody)])

    /// The deepest nesting that a body may have.
    static let depthMax = 32

    var templates: [DeclaredTemplate] {
        switch self {
        case .value: []
        case .template(let text): [text]
        case .array(let values): values.flatMap(\.templates)
        case .object(let members): members.flatMap(\.value.templates)
        }
    }

    fileprivate func write(
        to writer: inout JSONWriter, _ input: DeclaredInput, _ page: String?
    ) throws(DeclaredError) {
        switch self {
        case .value(let value): writer.value(value)
        case .template(let text): writer.value(try text.value(input, page: page))
        case .array(let values):
            writer.beginArray()
            for value in values { try value.write(to: &writer, input, page) }
            writer.endArray()
        case .object(let members):
            writer.beginObject()
            for (name, value) in members {
                writer.key(name)
                try value.write(to: &writer, input, page)
            }
            writer.endObject()
        }
    }
}

extension WebURL {
    /// The URL with a query parameter set. It replaces the first one of that name, or is appended.
    func setting(
        _ name: String, _ value: String, in encoding: URLQueryEncoding = .utf8
    ) throws(DeclaredError) -> WebURL {
        let escaped = DeclaredTemplate.escaped(value, in: encoding)
        var parameters = (query ?? "").split(separator: "&").map(String.init)
        let known = queryParameters
        if let index = known.firstIndex(where: { $0.name.formDecoded == name }) {
            parameters[index] = "\(known[index].name)=\(escaped)"
        } else {
            parameters.append("\(DeclaredTemplate.escaped(name))=\(escaped)")
        }
        do {
            return try withQuery(parameters.joined(separator: "&"))
        } catch {
            throw DeclaredError(message: "the URL with \(name.debugDescription) set: \(error)")
        }
    }
}

extension DeclaredInput {
    /// The encoding in which a form on the item's page would be sent to this URL.
    fileprivate func encoding(for url: WebURL) -> URLQueryEncoding {
        guard let charset, let page, (try? WebURL(page))?.host == url.host else { return .utf8 }
        return URLQueryEncoding(label: charset) ?? .utf8
    }
}
