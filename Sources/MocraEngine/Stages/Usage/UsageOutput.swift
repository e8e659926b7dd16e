import MocraFastPath

/// Keeps reserved documents from their steps, and records in other items which preferences applied.
final class UsageOutput: Feature, ResponseStage, VerdictStage {
    /// In the request for an item's file: the record of the item's page.
    private static let recordNote: RequestNote<String> = RequestNote(.usageRecord)
    private static let statementsMax: Int = 16

    private let gate: UsageGate

    init?(_ gate: UsageGate?) {
        guard let gate else { return nil }
        self.gate = gate
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.document.append(self)
        pipeline.verdict.append(self)
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let note = gate[attempt], case .success(let usage) = note.files,
            var preferences = note.preferences
        else { return .next }
        let purposes = gate.purposes[attempt.module]
        if attempt.notes[flag: .isBodyReplaced], attempt.decision == .parse {
            // A script may have added a meta element, or navigated. The gate has checked a navigation against
            // its own origin's files.
            let fetched = attempt.page.request.url
            let isSameOrigin = response.url.origin == fetched.origin
            let files = isSameOrigin ? usage : gate.files.cached(for: response.url, purposes) ?? OriginUsage()
            preferences = files.preferences(for: response.url, response.download)
            if response.url != fetched || preferences.reservation(against: purposes) != nil {
                gate[attempt]?.preferences = preferences
            }
        }
        if let malformed = preferences.statements.first(where: \.isMalformed) {
            attempt.gaps.add(.usageMalformed(attempt.url, malformed.quotation))
        }
        guard preferences.reservation(against: purposes) != nil else { return .next }
        guard gate.listsURLs(attempt) else { return .wait }
        if response.isHTML, !SiteSitemap.mayBeSitemap(response) { return .wait }
        return .next
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let note = gate[attempt], case .success(let usage) = note.files,
            let reason = note.preferences.flatMap({ $0.reason(against: gate.purposes[attempt.module]) })
        else { preconditionFailure("a page without a reservation is withheld") }
        if let reader = gate.sitemapReader(of: attempt) {
            attempt.output = reader.sitemapOutput(of: response)
            attempt.output.replaceItems(with: ItemBatch())
            for warning in attempt.output.takeWarnings() { attempt.gaps.add(warning) }
        }
        if gate.followsLinks(of: attempt, usage), attempt.isInScope {
            gate.context.followLinks(of: response, attempt)
            gate.context.removeSessionIDs(&attempt.output, of: response, module: attempt.module)
        }
        return await gate.withhold(attempt, reason: reason)
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        let note = gate[attempt]
        if note?.awaitsTurn == false { gate[attempt] = nil }
        guard case .commit = verdict, !attempt.output.items.isEmpty || attempt.output.hasRequests else {
            return verdict
        }
        let inherited = attempt.rules?.reach == .itemFile ? attempt.page.request.notes[Self.recordNote] : nil
        guard
            let record = inherited
                ?? note?.preferences.map({ Self.record($0, gate.purposes[attempt.module]) })
        else { return verdict }
        if attempt.output.listedRequests.contains(where: { $0.node == DeclaredFiles.key }) {
            var requests = attempt.output.listedRequests
            for index in requests.indices where requests[index].node == DeclaredFiles.key {
                requests[index].notes[Self.recordNote] = record
            }
            attempt.output = attempt.output.replacing(requests: requests, keepsLinks: true)
        }
        if !attempt.output.items.isEmpty {
            attempt.output.replaceItems(with: Self.adding(record, to: attempt.output.items))
        }
        return verdict
    }

    private static func record(_ preferences: UsagePreferences, _ purposes: [UsagePurpose]) -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("purposes", purposes.map(\.rawValue))
        writer.key("signals")
        writer.beginArray()
        for statement in preferences.statements.prefix(statementsMax) {
            writer.beginObject()
            writer.field("signal", statement.signal.rawValue)
            writer.field("source", statement.source.rawValue)
            if !statement.path.isEmpty { writer.field("path", statement.path) }
            writer.field("value", statement.value)
            if let policy = statement.policy { writer.field("policy", policy) }
            writer.endObject()
        }
        writer.endArray()
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }

    /// Adds the usage record to each item. An item that is not an object stays as it is.
    private static func adding(_ record: String, to items: ItemBatch) -> ItemBatch {
        var lines: [UInt8] = []
        for line in items.splitLines {
            if line.last == UInt8(ascii: "}") {
                lines += line.dropLast()
                lines += "\(line.count > 2 ? "," : "")\"\(UsageConfiguration.itemField)\":\(record)}".utf8
            } else {
                lines += line
            }
            lines.append(UInt8(ascii: "\n"))
        }
        return ItemBatch(lines: lines, count: items.count)
    }
}
