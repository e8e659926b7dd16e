import MocraFastPath

/// Logs in again by repeating the login that one of the module's steps submitted.
struct RepeatedLogin: Login {
    /// The page that had the form, which may hand out a new token.
    let formPage: WebURL?
    let submission: Request

    func isNeeded(after response: borrowing Response) -> Bool { false }

    func signIn(_ client: LoginClient) async throws -> [HeaderField] {
        var request = submission
        (request.work, request.idempotencyKey) = (nil, nil)
        let isForm = request.headers.contains { $0.value.hasPrefix(FormEncoding.type) }
        if isForm, let formPage {
            var formRequest = Request(formPage)
            formRequest.headers = request.headers.filter { !$0.name.lowercased().hasPrefix("content-") }
            let page = try await client.fetch(formRequest)
            request.body = Self.refreshed(request.body, from: page.document)
        }
        _ = try await client.fetch(request)
        return []
    }

    /// The body with the page's current values of its hidden fields.
    private static func refreshed(_ body: [UInt8], from document: HTMLDocument) -> [UInt8] {
        var tokens: [String: String] = [:]
        for field in document.css("input[type=hidden i][name][value]") {
            guard let name = field["name"], let value = field["value"], !value.isEmpty else { continue }
            tokens[name] = FormEncoding.text([(name, value)], in: document.queryEncoding)
        }
        let pairs = String(decoding: body, as: UTF8.self).split(separator: "&").map { pair in
            tokens[pair.prefix { $0 != "=" }.formDecoded] ?? String(pair)
        }
        return Array(pairs.joined(separator: "&").utf8)
    }
}
