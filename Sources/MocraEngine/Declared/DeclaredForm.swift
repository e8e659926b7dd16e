import MocraFastPath

/// A form of a page, and what to fill in.
struct DeclaredForm: Sendable {
    var selector: String
    var values: [DeclaredRequest.Member]
    /// The selector of the submit button. Nil uses the form's first button.
    var button: String?

    /// - Parameter trustedOrigins: Those that may receive a secret.
    func request(
        on page: borrowing Response, _ input: DeclaredInput, trustedOrigins: TrustedOrigins
    ) throws -> Request {
        var filled: [(key: String, value: String?)] = []
        for (name, template) in values {
            // A list fills a multiple select, or ticks several boxes.
            for value in try template.value(input, page: page.url.href).elements {
                filled.append((name, value.text))
            }
        }
        var request = try page.form(selector, values: filled, button: button)
        guard values.contains(where: \.value.hasLocalValue) else { return request }
        guard trustedOrigins.contains(request.url.origin) else {
            throw DeclaredError(message: "the form has a secret, which is not sent to \(request.url.origin)")
        }
        if request.isSafe, values.contains(where: \.value.hasSecret) {
            throw DeclaredError(message: "the form has a secret, but would send it in a URL")
        }
        request.notes[Redirects.boundBody] = "yes"
        return request
    }
}

/// A form that a step submits for each of its items, or once per page if it has no fields.
struct DeclaredSubmission: Sendable {
    var form: DeclaredForm
    /// The step that gets the response.
    var to: NodeKey
    /// A list field for whose elements the form is submitted once each.
    var over: String?
}

/// Logs in through a form before the first page, and again when the session expires.
struct DeclaredLogin: Login {
    var url: WebURL
    var form: DeclaredForm
    /// Matches only on pages that were served to a guest.
    var expired: PageExpression?
    /// The request template, with the module's headers and trusted origins.
    var request: DeclaredRequest = DeclaredRequest()

    func isNeeded(after response: borrowing Response) -> Bool {
        guard response.status != 401 else { return true }
        guard let expired, response.isHTML else { return false }
        return !expired.values(in: .page, of: response, max: 1).isEmpty
    }

    func signIn(_ client: LoginClient) async throws -> [HeaderField] {
        let page = try await client.fetch(try request.request(to: url, DeclaredInput()))
        // A site may send a member who is still logged in away from the form.
        if !page.redirectChain.isEmpty, page.isSuccess, page.document.css(form.selector).isEmpty { return [] }
        guard page.isSuccess else { throw DeclaredError(message: "the login page has status \(page.status)") }
        let submission = try form.request(on: page, DeclaredInput(), trustedOrigins: request.trustedOrigins)
        let result = try await client.fetch(try request.request(submitting: submission, DeclaredInput()))
        guard result.status < 400 else {
            throw DeclaredError(message: "the login has status \(result.status)")
        }
        guard LoginForm.passwordField(of: result) == nil, !isNeeded(after: result) else {
            throw DeclaredError(
                message: "the site showed its login form again: check the user name and password")
        }
        return []
    }
}

extension DeclaredRequest {
    /// A form's request with this one's headers, which win over the form's own.
    func request(submitting submission: Request, _ input: DeclaredInput, page: String? = nil) throws
        -> Request
    {
        let declared = try asGet.request(to: submission.url, input, page: page)
        let names = Set(declared.headers.map { $0.name.lowercased() })
        var request = submission
        request.url = declared.url
        if let downloader { request.downloader = downloader }
        request.headers =
            submission.headers.filter { !names.contains($0.name.lowercased()) } + declared.headers
        return request
    }
}

extension TableReader {
    /// The keys `form`, `values` and `button`.
    mutating func declaredForm(_ secrets: DeclaredSecrets, defaultSelector: String) -> DeclaredForm {
        let selector = cssSelector("form") ?? defaultSelector
        let values = DeclaredRequest.members("values", &self, secrets)
        return DeclaredForm(selector: selector, values: values, button: cssSelector("button"))
    }

    /// A CSS selector, with or without the prefix `css:`.
    mutating func cssSelector(_ key: String) -> String? {
        guard let text = text(key) else { return nil }
        let selector = text.hasPrefix("css:") ? String(text.dropFirst(4)) : text
        do throws(ExtractionError) {
            _ = try HTMLSelector(selector)
        } catch {
            fault(key, error.description)
        }
        return selector
    }
}
