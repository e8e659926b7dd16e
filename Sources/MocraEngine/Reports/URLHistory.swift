package import MocraFastPath

/// What became of a URL in a run, and how it was found. `mocra why` prints it.
package struct URLHistory: Sendable {
    /// The URL's current state.
    package enum Fate: Sendable, Equatable {
        /// In the frontier. `notBefore` is nil unless it is delayed.
        case queued(notBefore: WallClockInstant?, tries: Int)
        case done
        case filtered(SkipReason)
        case dead(ErrorKind)
    }

    /// A time with its JSON field and its label.
    typealias Time = (field: String, label: String, time: WallClockInstant?)

    package var url: WebURL
    package var module: String
    package var fate: Fate
    package var depth: Int
    package var referrers: ReferrerChain
    /// Its fetches, oldest first.
    package var fetches: [LogRow] = []
    /// Set if some of its fetches are missing from the log: the total number of rows that retention deleted.
    package var rowsDropped: Int?
    /// Set if the URL is known to a step other than the module's first.
    var step: String?
    /// What features have stored about it.
    var times: [Time] = []
    /// Whether it was skipped but is kept, and is fetched once the reason is gone.
    var isDeferred: Bool = false
    /// Whether it was put behind its host's other URLs.
    var isDemoted: Bool = false
    /// Whether `frontier.documents` has skipped it.
    var isLeftOut: Bool = false
    /// Why it was skipped, if the run knows more than its `SkipReason` says.
    var cause: String?
    /// The URL's domain.
    var domain: DomainSummary?

    /// A readable report of several lines, without a final line feed.
    package func text() -> String {
        var lines = ["\(HumanText.printable(url.href)): \(fateText)"]
        lines.append("  module \(module), \(step.map { "step \($0), " } ?? "")depth \(depth)")
        for (index, page) in referrers.pages.enumerated() {
            lines.append("  \(index == 0 ? "found on" : "which was found on") \(HumanText.printable(page))")
        }
        // The log of a crawl that has moved to a node stays behind.
        if referrers.reachesSeed, depth == 0 || !referrers.pages.isEmpty {
            if referrers.pages.isEmpty { lines.append("  a seed URL") }
        } else if referrers.isFull {
            lines.append("  earlier referring pages are not shown")
        } else if let shard = referrers.continuation?.shard {
            lines.append("  the referring page is in shard \(shard), which could not be read in time")
        } else {
            lines.append("  the referring page is no longer in the log")
        }
        if let rowsDropped {
            lines.append(
                "  \(fetches.isEmpty ? "its" : "its earlier") fetches are no longer in the log, whose"
                    + " \(HumanText.count(rowsDropped)) oldest rows were dropped (store.retention.crawl_log)")
        }
        for fetch in fetches { lines.append("  " + fetch.text()) }
        for case (_, let label, let time?) in times { lines.append("  \(label): \(time.description)") }
        if case .queued(let notBefore, let tries) = fate {
            let moment = notBefore.map { "not before \($0)" } ?? "waiting for its host"
            lines.append("  next: \(moment)\(tries > 0 ? ", after \(tries) tries" : "")")
        }
        return (lines + [delayText].compactMap(\.self)).joined(separator: "\n")
    }

    /// Why the URL is fetched later than others, and what an operator can do about it.
    private var delayText: String? {
        guard let domain else { return nil }
        let name = HumanText.printable(domain.domain)
        let spending = "pages fetched of \(name): \(HumanText.count(domain.pages))"
        switch fate {
        case .queued where isDemoted:
            return "  deferred behind its host's other URLs: those like it are views, copies or noindex pages"
        case .queued:
            return domain.weight.map { "  domains take turns by weight; \(spending), at weight \($0)" }
        case .filtered(.budget) where isDeferred:
            return "  deferred until its budget is raised, as with mocra domains budget; \(spending)"
                + (domain.pages == 0
                    ? "; the budget also limits its subdomains' requests for robots.txt" : "")
        case .filtered(.withdrawn) where isDeferred:
            return
                "  deferred until mocra domains unblock or a change of the block list lifts the block, and"
                + " the crawl runs or resumes"
        case .filtered(.filter) where isLeftOut:
            return "  deferred until the crawl resumes with --set frontier.documents=false"
        case .filtered(.filter) where isDeferred:
            return "  deferred until the crawl resumes with URL patterns that allow it"
        case .filtered(.trap) where isDeferred:
            return "  deferred until the crawl resumes with frontier.trap_guard=false"
        case .filtered, .done, .dead: return nil
        }
    }

    private var fateText: String {
        switch fate {
        case .queued: "queued"
        case .done:
            fetches.last.flatMap { $0.isWithheld ? "withheld: \(HumanText.printable($0.message))" : nil }
                ?? "done"
        case .filtered(let reason):
            "not fetched: \(reason.rawValue) (\(cause.map { HumanText.printable($0) } ?? reason.explanation))"
        case .dead(let kind): "dead-lettered: \(kind.rawValue)"
        }
    }
}

extension URLHistory: JSONRepresentable {
    package func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("url", url.href)
        writer.field("module", module)
        if let step { writer.field("step", step) }
        writer.field("depth", depth)
        switch fate {
        case .queued(let notBefore, let tries):
            writer.field("fate", "queued")
            writer.field("not_before", notBefore?.description)
            writer.field("tries", tries)
        case .done: writer.field("fate", "done")
        case .filtered(let reason):
            writer.field("fate", "filtered")
            writer.field("reason", reason.rawValue)
            if let cause { writer.field("cause", cause) }
        case .dead(let kind):
            writer.field("fate", "dead")
            writer.field("reason", kind.rawValue)
        }
        if isDeferred || isDemoted { writer.field("deferred", true) }
        writer.field("discovered_from", referrers.pages)
        writer.field("reaches_start", referrers.reachesSeed)
        if let shard = referrers.continuation?.shard { writer.field("referrer_shard", shard) }
        writer.field("log_dropped", rowsDropped != nil)
        for (field, _, time) in times { writer.field(field, time?.description) }
        writer.key("fetches")
        writer.beginArray()
        for fetch in fetches { writer.value(fetch) }
        writer.endArray()
        writer.endObject()
    }
}

extension LogRow {
    /// One line with the time, the response and the outcome.
    package func text() -> String {
        var words = ["\(at)"]
        if attempt > 0 { words.append("try \(attempt):") }
        words.append(
            status > 0 ? "status \(status)" : attempt > 0 && !isWithheld ? "no response" : "not fetched")
        if status > 0 { words.append("\(HumanText.bytes(bytes)) in \(fetchMs) ms") }
        if let error { words.append(error.rawValue) }
        words.append("→ \(end)")
        if !message.isEmpty { words.append("(\(HumanText.printable(message)))") }
        return words.joined(separator: " ")
    }
}

extension LogRow {
    /// `text()` followed by the URL.
    package func line() -> String { "\(text()) \(HumanText.printable(url))" }
}

extension LogRow: JSONRepresentable {
    package func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writeMembers(to: &writer)
        writer.endObject()
    }

    package func writeMembers(to writer: inout JSONWriter) {
        writer.field("at", at.description)
        writer.field("url", url)
        writer.field("end", "\(end)")
        writer.field("attempt", attempt)
        if status > 0 { writer.field("status", status) }
        writer.field("error", error?.rawValue)
        writer.field("message", message.isEmpty ? nil : message)
        writer.field("bytes", bytes)
        writer.field("wire_bytes", wireBytes)
        writer.field("fetch_ms", fetchMs)
        writer.field("depth", depth)
    }
}
