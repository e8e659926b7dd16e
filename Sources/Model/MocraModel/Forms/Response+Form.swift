// Fills in and submits a page's forms, as a browser without JavaScript does.

import MocraFastPath

extension Response {
    /// Builds the request that submits a form of the page, including its hidden fields, selected options and
    /// submit button.
    ///
    /// ```swift
    /// output.follow(try page.form("#login", ["user": user, "password": password]))
    /// ```
    /// - Parameters:
    ///   - selector: Selects the form, or an element inside it. The first match counts.
    ///   - values: Override the form's values. Nil omits a field, like an unchecked checkbox.
    ///   - button: A selector within the form for the button to click; nil for the first one. It may also
    ///     select an ASP.NET link that calls `__doPostBack`.
    ///
    /// Text is sent in the page's encoding, or the form's `accept-charset`. File inputs stay empty:
    /// `Request(_:parts:)` sends files.
    ///
    /// Errors: `ExtractionError.missing` if there is no such form or button, `.value` if the action is not an
    /// http or https URL, and `.tooCostly` if the form's texts total hundreds of times the page's size.
    ///
    /// Source: HTML Standard, section 4.10.21.
    public func form(
        _ selector: String = "form", _ values: KeyValuePairs<String, String?> = [:], button: String? = nil
    ) throws(ExtractionError) -> Request {
        try form(selector, values: Array(values), button: button)
    }

    package func form(
        _ selector: String, values: [(key: String, value: String?)], button: String?
    ) throws(ExtractionError) -> Request {
        let form = try HTMLForm(document, selector)
        return try submit(form, selector, values, clicking: try form.button(button))
    }

    /// The request that a click on a submit button or a postback link sends. Nil for any other element.
    package func submission(by control: HTMLNode, selector: String) throws(ExtractionError) -> Request? {
        guard let form = HTMLForm(submittedBy: control, selector), form.isSubmitted(by: control) else {
            return nil
        }
        return try submit(form, selector, [], clicking: control)
    }

    private func submit(
        _ form: HTMLForm, _ selector: String, _ values: [(key: String, value: String?)],
        clicking control: HTMLNode?
    ) throws(ExtractionError) -> Request {
        let postback = control.flatMap(Postback.init)
        // A submit button is sent under its own name, even if it also has a script.
        let pressed = control.flatMap { postback == nil || HTMLForm.isButton($0) ? $0 : nil }
        let event = pressed == nil ? postback?.fields ?? [] : []
        let fields = HTMLForm.fields(try form.entries(pressed), event + values)
        let target = postback?.action ?? pressed?["formaction"] ?? form.node["action"] ?? ""
        guard let action = target.isEmpty ? url : document.resolve(target) else {
            throw .value(
                selector, reason: "the form's action is not an http or https URL: \(target.debugDescription)")
        }
        let encoding = form.encoding
        let method = pressed?["formmethod"] ?? form.node["method"] ?? ""
        if method.lowercased() != "post" {
            do {
                var request = Request(try action.withQuery(FormEncoding.text(fields, in: encoding)))
                request.work = RequestWork([.search, .proposed])
                return request
            } catch {
                throw .value(selector, reason: "\(error)")
            }
        }
        let type = pressed?["formenctype"] ?? form.node["enctype"] ?? ""
        var request = Self.post(
            fields, files: form.names(ofType: "file"), to: action, in: encoding, type: type.lowercased())
        // CSRF checks read Origin and Referer. As in a browser, a cross-origin Referer has only this page's
        // origin.
        let referrer = action.origin == url.origin ? url.href : url.origin + "/"
        request.headers += [HeaderField("Origin", url.origin), HeaderField("Referer", referrer)]
        let passwords = form.names(ofType: "password")
        if fields.contains(where: { !$0.value.isEmpty && passwords.contains($0.key) }) {
            request.work = RequestWork([.login, .proposed])
        }
        return request
    }

    private static func post(
        _ fields: [HTMLForm.Field], files: Set<String>, to action: WebURL, in encoding: URLQueryEncoding,
        type: String
    ) -> Request {
        switch type {
        case "multipart/form-data":
            let parts = fields.map { field in
                let isFile = field.value.isEmpty && files.contains(field.key)
                var part = isFile ? FormPart(field.key, file: [], named: "") : FormPart(field.key, "")
                part.content = encoding.bytes(of: field.value)
                return part
            }
            let (body, type) = FormEncoding.multipart(parts, in: encoding)
            return Request(action, post: body, type)
        case "text/plain":
            let lines = fields.map { "\($0.key)=\($0.value)\r\n" }
            return Request(action, post: encoding.bytes(of: lines.joined()), type)
        default:
            return Request(
                action, post: Array(FormEncoding.text(fields, in: encoding).utf8), FormEncoding.type)
        }
    }
}
