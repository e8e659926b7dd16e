import MocraFastPath

/// Builds the request for the page after the current one.
struct NextPage {
    struct Found {
        var request: Request?
        /// A request for page 1, in case the list counts from 0. It goes with page 2 and is not paginated.
        var probe: Request?
        /// Whether the page has a match for the selector or relation; nil for numbered pages.
        var isMatched: Bool?
        var warning: CrawlWarning?
    }

    let pagination: DeclaredPagination
    let node: DeclaredNode
    let input: DeclaredInput

    func find(
        after page: borrowing Response, _ entries: DeclaredPagination.Entries,
        _ history: inout PaginationHistory, movesToBody: Bool
    ) throws -> Found {
        switch pagination.way {
        case .relation(let name):
            let url = page.linkedURL(relation: name)
            return Found(request: try url.map { try link(to: $0, on: page.url) }, isMatched: url != nil)
        case .link(let expression): return try follow(expression, on: page, number: history.number)
        case .cursor(let expression, let name):
            let cursor = expression.values(in: .page, of: page, max: 1).first
            // An empty or false cursor ends the list, as a missing one does.
            guard let cursor, ![.null, .text(""), .boolean(false)].contains(cursor) else {
                return Found(isMatched: cursor != nil)
            }
            let request = try setting(name, to: cursor, after: page, &history, movesToBody: movesToBody)
            return Found(request: request, isMatched: true)
        case .number(let counter):
            return try count(counter, after: page, entries, &history, movesToBody: movesToBody)
        }
    }

    // MARK: Links

    private func follow(_ expression: PageExpression, on page: borrowing Response, number: Int) throws
        -> Found
    {
        guard let selection = expression.selection(of: page) else {
            let first = page.select(expression, wantsFirst: true).first
            // A chain may end at an element, whose link counts even if it has no text.
            let target = first?.elements.first.flatMap { Response.link(of: $0) }
            guard let text = target, !["", "false"].contains(text) else {
                return Found(isMatched: first != nil)
            }
            guard let url = expression.urls(of: page).first else {
                return Found(isMatched: true, warning: .paginationWithoutURL(String(text.prefix(80))))
            }
            return Found(request: try link(to: url, on: page.url), isMatched: true)
        }
        let isRendered = page.rendering != nil
        func canonical(_ url: WebURL) -> WebURL { isRendered ? url.canonicalView : url.canonicalized() }
        let (pageURL, pageRoute) = (page.url.canonicalized(), page.url.route)
        // A link to "#" is a placeholder for a script.
        let links = PagerLinks(selection) {
            $0.canonicalized() != pageURL || isRendered && $0.route != nil && $0.route != pageRoute
        }
        if !links.isEmpty {
            let url = links.next(
                after: canonical(page.url), number: number, previous: number > 1 ? page.parent : nil,
                canonical: canonical)
            return Found(request: try url.map { try link(to: $0, on: page.url) }, isMatched: true)
        }
        guard let control = Self.enabled(in: selection).first else {
            return Found(isMatched: !selection.isEmpty)
        }
        if let submission = try page.submission(by: control, selector: selection.selector) {
            var request = Self.marked(try node.request(submitting: submission, input, page: page.url.href))
            // A "next" button may send the same fields on every page.
            request.work?.salt = UInt64(number)
            return Found(request: request, isMatched: true)
        }
        let href = control["href"]
        let script =
            control["onclick"] ?? href.flatMap { $0.lowercased().hasPrefix("javascript:") ? $0 : nil }
        // The last page often still has the "next" element, but without its target.
        let isLast = href.map { !$0.isEmpty && !$0.hasPrefix("#") } ?? false || number > 1
        guard script != nil || !isLast else { return Found(isMatched: true) }
        let shown = script ?? href ?? control.text
        return Found(isMatched: true, warning: .paginationWithoutURL(String(shown.prefix(80))))
    }

    /// The matches that are not disabled, by an attribute or class of their own or of their parent.
    private static func enabled(in selection: HTMLSelection) -> [HTMLNode] {
        guard let document = selection.nodes.first?.document else { return [] }
        let marked = ":is([disabled], [aria-disabled=true], .disabled, .is-disabled)"
        let disabled = Set(document.css("\(marked), \(marked) > *").map(\.offset))
        return selection.nodes.filter { node in
            // A class such as "disabled:opacity-50" only styles that state.
            let classes = (node["class"] ?? "").lowercased().split(whereSeparator: \.isWhitespace)
            return !disabled.contains(node.offset) && !classes.contains { $0.hasSuffix("disabled") }
        }
    }

    private func link(to url: WebURL, on page: WebURL) throws -> Request {
        try request(to: url, as: pagination.repeatsRequest ? node.request : node.request.asGet, on: page)
    }

    // MARK: Parameters

    private func count(
        _ counter: PageCounter, after page: borrowing Response, _ entries: DeclaredPagination.Entries,
        _ history: inout PaginationHistory, movesToBody: Bool
    ) throws -> Found {
        let name = counter.parameter
        let declared = try declaredValue(of: name)
        // A redirect may have dropped the parameter, or moved it into the path.
        let inQuery = page.redirectChain.first?.parameter(name) ?? page.url.parameter(name)
        let sent = [
            history.bodyPosition, pagination.location == .body ? nil : inQuery.map { String($0) },
            declared?.text, submitted(page)?.formValue(of: name),
        ]
        let known = sent.compactMap { $0.flatMap { Int($0) } }.first ?? counter.firstValue(on: page)
        let step = counter.step ?? (history.countsRows ? entries.rows.count : 1)
        let (following, overflows) = (known ?? 1).addingReportingOverflow(movesToBody ? 0 : step)
        guard !overflows else { return Found() }
        var position = DeclaredValue.integer(following)
        if case .text? = declared { position = .text("\(following)") }
        var found = Found(
            request: try setting(name, to: position, after: page, &history, movesToBody: movesToBody))
        if known == nil, entries.isList, history.bodyPosition == nil {
            found.probe = try setting(name, to: .integer(1), after: page, &history, movesToBody: false)
            found.probe?.work?.traits.insert(.guessed)
            found.probe?.maxRetries = 0
        }
        found.request?.work?.traits.insert(.guessed)
        return found
    }

    private func declaredValue(of name: String) throws(DeclaredError) -> DeclaredValue? {
        pagination.location == .query ? nil : try node.request.body?.value(of: name, input)
    }

    /// The form submission that produced this page, which the following pages must repeat. Nil if the step
    /// has its own body, or the page's request had none or was a login.
    private func submitted(_ page: borrowing Response) -> Request? {
        guard node.request.body == nil, !page.request.body.isEmpty, !page.request.has(.login) else {
            return nil
        }
        var request = Request(page.url)
        (request.method, request.headers) = (page.request.method, page.request.headers)
        request.body = page.request.body
        request.notes[Redirects.boundBody] = page.request.notes[Redirects.boundBody]
        return request
    }

    /// The list's request with another value of its parameter.
    private func setting(
        _ name: String, to position: DeclaredValue, after page: borrowing Response,
        _ history: inout PaginationHistory, movesToBody: Bool
    ) throws -> Request {
        if var form = submitted(page) {
            if pagination.location == .query || !form.setFormValue(of: name, to: position.text) {
                form.url = try form.url.setting(name, position.text)
            }
            return Self.marked(try node.request(submitting: form, input, page: page.url.href))
        }
        let requested = page.redirectChain.first ?? page.url
        let wasInQuery = requested.parameter(name) != nil
        let usesBody =
            try declaredValue(of: name) != nil || pagination.location == .body || history.bodyPosition != nil
            || movesToBody
        var declared = node.request
        // After a login, or a POST that redirected to its result, the list is a page like any other.
        let wasRedirected = page.request.isSafe && !wasInQuery
        if !usesBody, history.usesGet || wasRedirected || page.request.has(.login), declared.body != nil {
            (declared, history.usesGet) = (declared.asGet, true)
        }
        let isResent = declared.body != nil && page.request.isSafe
        var url = isResent || wasInQuery && page.url.parameter(name) == nil ? requested : page.url
        if usesBody {
            declared.body = declared.body?.setting(name, to: position)
            history.bodyPosition = position.text
        }
        if !usesBody || (url.parameter(name) != nil && pagination.location == nil) {
            url = try url.setting(name, position.text)
        }
        return try request(to: url, as: declared, on: page.url)
    }

    private func request(to url: WebURL, as declared: DeclaredRequest, on page: WebURL) throws -> Request {
        Self.marked(try node.request(to: url, input, page: page.href, as: declared))
    }

    private static func marked(_ request: Request) -> Request {
        var request = request
        // A list's next page has the same depth as the current one.
        request.isStep = false
        request.work = RequestWork([.nextPage, .proposed])
        return request
    }
}

/// The fields of a URL-encoded body.
extension Request {
    private var formPairs: [Substring] { String(decoding: body, as: UTF8.self).split(separator: "&") }

    fileprivate func formValue(of name: String) -> String? {
        formPairs.first { $0.prefix { $0 != "=" }.formDecoded == name }?.drop { $0 != "=" }.dropFirst()
            .formDecoded
    }

    /// Returns false if the body has no such field.
    fileprivate mutating func setFormValue(of name: String, to value: String) -> Bool {
        var pairs = formPairs
        guard let index = pairs.firstIndex(where: { $0.prefix { $0 != "=" }.formDecoded == name }) else {
            return false
        }
        pairs[index] = pairs[index].prefix { $0 != "=" } + "=" + DeclaredTemplate.escaped(value)
        body = Array(pairs.joined(separator: "&").utf8)
        return true
    }
}
