import MocraFastPath

/// How a list continues on its next page, and when it ends.
struct DeclaredPagination: Sendable {
    enum Way: Sendable {
        /// What the expression finds leads to the next page: a link, a submit button or a postback.
        case link(PageExpression)
        /// The `Link` header or the element with this `rel`.
        case relation(String)
        /// What the expression finds is the value of this parameter.
        case cursor(PageExpression, parameter: String)
        /// The parameter counts pages or rows, as long as they have new items.
        case number(PageCounter)
    }

    /// Where the parameter is sent.
    enum Location: String, Sendable, CaseIterable {
        case query, body
    }

    /// Hashes of what a page lists.
    struct Entries {
        /// The hashes of the page's rows, items and links.
        var all: [UInt64]
        /// The hashes of only the items of `each`.
        var items: [UInt64] = []
        /// The hashes of those items together with the rest of their rows.
        var rows: [UInt64] = []
        /// False ends a list of numbered pages.
        var hasItems: Bool = false
        var isList: Bool = true
    }

    /// What follows from one page.
    struct Step {
        var requests: [Request] = []
        /// How many of the page's first items were on earlier pages, and are not written again.
        var repeatedItems: Int = 0
        var warning: CrawlWarning?
        /// Whether the page has a match for the selector or relation; nil for numbered pages.
        var isMatched: Bool?
    }

    static let defaultMax = 10_000
    /// Pagination stops after this many consecutive repeated or empty pages, even if the site offers a next
    /// one.
    private static let repeatsMax = 3
    private static let emptyPagesMax = 50

    var way: Way
    /// The maximum number of pages, including the first; nil for the default.
    var max: Int?
    /// Nil: where the request declares the parameter.
    var location: Location?
    /// Whether a "next" link gets the step's method and body instead of a GET.
    var repeatsRequest: Bool = false

    var parameter: String? {
        switch way {
        case .link, .relation: nil
        case .cursor(_, let parameter): parameter
        case .number(let counter): counter.parameter
        }
    }

    private var counter: PageCounter? { if case .number(let counter) = way { counter } else { nil } }

    func step(
        after page: borrowing Response, entries: Entries, _ node: DeclaredNode, _ input: DeclaredInput
    ) throws -> Step {
        var history = PaginationHistory(page.request.notes)
        var step = Step()
        if history.isProbe {
            if history.repeatsFirstPage(entries) {
                step.repeatedItems = .max
            } else if case let overlap = history.overlap(with: entries.rows), overlap > 0 {
                step.warning = .paginationOverlap(count: overlap)
            }
            return step
        }
        let isSecond = history.number == 2
        let isShort = entries.rows.count < history.rowCount
        let review = review(entries, &history, &step)
        if counter != nil, !entries.hasItems { return step }
        // The site ignored the parameter in the query, so it may expect it in the body.
        let movesToBody =
            review.isRepeat && isSecond && parameter != nil && location == nil && history.bodyPosition == nil
            && node.request.body?.hasParameters == true && !page.request.isSafe
        // A repeat is the normal end of numbered pages, unless the parameter never had an effect.
        if review.isRepeat, !movesToBody, !history.countsRows, isSecond || counter == nil || !review.isExact {
            step.warning = .paginationRepeated
        }
        let finder = NextPage(pagination: self, node: node, input: input)
        let next = try finder.find(after: page, entries, &history, movesToBody: movesToBody)
        (step.isMatched, step.warning) = (next.isMatched, next.warning ?? step.warning)
        guard var request = next.request else {
            // An API's last cursor often leads to an empty page.
            if counter == nil, history.number > 1, entries.all.isEmpty, page.isHTML, !page.isUndeclaredJSON {
                step.warning = .paginationEmpty
            }
            return step
        }
        if !movesToBody {
            if review.isRepeat, counter != nil { return step }
            guard continues(history, review, isEmpty: entries.all.isEmpty, &step) else { return step }
            history.number += 1
        }
        if isShort { request.work?.traits.insert(.expectsEnd) }
        history.write(to: &request.notes)
        if var probe = next.probe {
            history.isProbe = true
            history.write(to: &probe.notes)
            step.requests.append(probe)
        }
        step.requests.append(request)
        return step
    }

    /// Compares a page with those before it, and adds it to the history.
    private func review(
        _ entries: Entries, _ history: inout PaginationHistory, _ step: inout Step
    ) -> (isRepeat: Bool, isExact: Bool) {
        let overlap = history.overlap(with: entries.rows)
        if history.number == 2, counter?.isOffset(overlap: overlap, previousRows: history.rowCount) == true {
            history.countsRows = true
        }
        let skippedRows = (counter?.step ?? 1) - history.rowCount
        let hasGap = history.rowCount > 0 && skippedRows > 0 && !entries.rows.isEmpty
        let isPinned = history.startsLikePrevious(entries.rows)
        history.remember(rows: entries.rows)
        history.compare(items: entries.items)
        let isExact = !history.add(entries.all) && !entries.all.isEmpty
        // Rows may contain a timestamp. Several distinct items do not recur by chance; one or two may.
        let areDistinct = entries.items.count >= 3 && Set(entries.items).count == entries.items.count
        let isRepeat = isExact || (history.identicalPages > 0 && areDistinct)
        if isRepeat {
            step.repeatedItems = .max
        } else if hasGap {
            step.warning = .paginationGap(count: skippedRows)
        } else if history.countsRows {
            step.repeatedItems = overlap
        } else if overlap > 0 || isPinned, entries.rows.count > 1,
            Set(entries.rows).count == entries.rows.count
        {
            step.warning = .paginationOverlap(count: Swift.max(overlap, 1))
        }
        return (isRepeat, isExact)
    }

    /// Whether the limits allow another page. Sets a warning if pagination has stalled or reached the default
    /// limit.
    private func continues(
        _ history: PaginationHistory, _ review: (isRepeat: Bool, isExact: Bool), isEmpty: Bool,
        _ step: inout Step
    ) -> Bool {
        let stale = Swift.max(history.identicalPages, history.stalePages)
        if review.isRepeat || max == nil, stale >= (isEmpty ? Self.emptyPagesMax : Self.repeatsMax) {
            step.warning = .paginationStalled(after: stale)
            return false
        }
        if history.number < max ?? Self.defaultMax { return true }
        if max == nil { step.warning = .paginationLimit }
        return false
    }
}
