import MocraFastPath

/// How a list continues on its next page, and when it ends.
struct DeclaredPagination: Sendable {
    enum Way: Sendable {
        /// What the expression finds leads to the next page.
        case link(PageExpression)
        /// What the expression finds is the value of this parameter.
        case cursor(PageExpression, parameter: String)
        /// The parameter counts pages, as long as they have new items.
        case number(parameter: String)
    }

    /// Where the parameter is sent.
    enum Location: String, Sendable, CaseIterable {
        case query, body
    }

    /// What follows from one page.
    struct Step {
        var next: (url: WebURL, request: DeclaredRequest)?
        var history: PaginationHistory
        /// Whether earlier pages had everything that this one has.
        var isRepeat = false
        var warning: CrawlWarning?
    }

    static let defaultMax = 10_000
    /// A site that offers a next page is believed for this many consecutive repeated or empty pages.
    private static let repeatsMax = 3
    private static let emptyPagesMax = 50
    private static let repeatedPage = CrawlWarning(
        code: "pagination_repeated",
        cause: "a page only repeated earlier items, which were not written again",
        remedy: "if items are missing, check the selector or parameter in `paginate`, and `paginate.in`")

    var way: Way
    /// Pages in all, the first one too; nil for the default.
    var max: Int?
    /// Nil: where the request declares the parameter.
    var location: Location?

    var parameter: String? {
        switch way {
        case .link: nil
        case .cursor(_, let parameter), .number(let parameter): parameter
        }
    }

    private var countsPages: Bool { if case .number = way { true } else { false } }

    /// - Parameters:
    ///   - entries: Hashes of the page's rows, items and links, and of the items of `each` alone.
    ///   - hasItems: False ends a list of numbered pages.
    func step(
        after page: borrowing Response, entries: (all: [UInt64], items: [UInt64]), hasItems: Bool,
        _ request: DeclaredRequest,
        _ input: DeclaredInput
    ) throws(DeclaredError) -> Step {
        var step = Step(history: PaginationHistory(page.meta))
        step.history.compare(items: entries.items)
        let isExactRepeat = !step.history.add(entries.all) && !entries.all.isEmpty
        // Rows may contain a timestamp. Several distinct items do not recur by chance; one or two may.
        let identical = step.history.identicalPages
        let areDistinct = entries.items.count >= 3 && Set(entries.items).count == entries.items.count
        step.isRepeat = isExactRepeat || (identical > 0 && areDistinct)
        let stale = Swift.max(identical, step.history.stalePages)
        let staleMax = entries.all.isEmpty ? Self.emptyPagesMax : Self.repeatsMax
        if countsPages, !hasItems { return step }
        let isSecond = step.history.number == 2
        // The site ignored the parameter in the query, so it may expect it in the body.
        let movesToBody =
            step.isRepeat && isSecond && parameter != nil && location == nil
            && step.history.bodyPosition == nil
            && request.body?.hasParameters == true
        // A repeat is the normal end of numbered pages, unless the parameter never had an effect.
        if step.isRepeat, !movesToBody, isSecond || !countsPages || !isExactRepeat {
            step.warning = Self.repeatedPage
        }
        guard let next = try next(page, request, input, &step.history, movesToBody: movesToBody) else {
            return step
        }
        if movesToBody {
            step.next = next
        } else if step.isRepeat, countsPages {
            return step
        } else if step.isRepeat || max == nil,
            stale >= staleMax
        {
            step.warning = CrawlWarning(
                code: "pagination_stalled",
                cause:
                    "pagination stopped after \(stale) consecutive pages with nothing new",
                remedy: "check the step's selectors; set `paginate.max` to continue past such pages")
        } else if step.history.number < max ?? Self.defaultMax {
            step.history.number += 1
            step.next = next
        } else if max == nil {
            step.warning = CrawlWarning(
                code: "pagination_limit", severity: .limit,
                cause: "pagination stopped at the default limit of \(Self.defaultMax) pages",
                remedy: "set `paginate.max` in the module")
        }
        return step
    }

    private func next(
        _ page: borrowing Response, _ request: DeclaredRequest, _ input: DeclaredInput,
        _ history: inout PaginationHistory, movesToBody: Bool
    ) throws(DeclaredError) -> (url: WebURL, request: DeclaredRequest)? {
        let name = parameter ?? ""
        var url = page.url
        let inQuery = url.parameter(name).map { String($0) }
        let declared = location == .query ? nil : try request.body?.value(of: name, input)
        let position: DeclaredValue
        switch way {
        case .link(let expression):
            return expression.urls(of: page).first.map { ($0, request) }
        case .cursor(let expression, _):
            // An empty one, or false, ends a list as a missing one does.
            guard let cursor = expression.values(in: .page, of: page, max: 1).first,
                ![.null, .text(""), .boolean(false)].contains(cursor)
            else { return nil }
            position = cursor
        case .number:
            let sent = [history.bodyPosition, location == .body ? nil : inQuery, declared?.text]
            let number = sent.compactMap { $0.flatMap { Int($0) } }.first ?? 1
            guard number < .max else { return nil }
            let following = movesToBody ? number : number + 1
            if case .text? = declared {
                position = .text("\(following)")
            } else {
                position = .integer(following)
            }
        }
        var request = request
        let usesBody = location == .body || declared != nil || history.bodyPosition != nil || movesToBody
        if usesBody {
            request.body = request.body?.setting(name, to: position)
            history.bodyPosition = position.text
        }
        if !usesBody || (inQuery != nil && location == nil) { url = try url.setting(name, position.text) }
        return (url, request)
    }
}
