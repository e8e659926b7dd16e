import MocraFastPath

/// Stores requests in the history, and makes them ready to be sent again.
enum RepeatedRequest {
    /// Marks a request that the history has queued. The value is its URL's hash and its due time. A visit
    /// from that time on makes the request needless.
    static let note: RequestNote<String> = RequestNote(.revisit)

    /// The due time if the history has queued this very request. Redirects and next pages inherit notes.
    static func dueTime(of page: PendingRequest) -> Int64? {
        guard page.redirectChain.isEmpty, let parts = page.request.notes[note]?.split(separator: " "),
            parts.count == 2, UInt64(parts[0]) == page.request.url.fingerprint.low
        else { return nil }
        return Int64(parts[1])
    }

    /// Whether a later pass may send the request as it is: it only reads, and holds nothing that expires.
    static func isLasting(_ request: Request) -> Bool {
        request.isPlain
            || request.isSafe && request.session == nil && request.notBefore == nil
                && request.idempotencyKey == nil && !request.has(.holdsSession) && !request.has(.login)
                && !request.headers.contains { isCredential($0.name) }
    }

    static func row(_ request: Request, depth: Int = 0, parent: WebURL? = nil) -> [UInt8] {
        var request = request
        request.notes[note] = nil
        request.work?.source = []
        var writer = RowWriter(capacity: 256)
        FrontierRow(node: 0, identity: nil, depth: depth, priority: 0, request: request, parent: parent)
            .write(to: &writer)
        return writer.bytes
    }

    static func read(_ bytes: [UInt8], in store: any Store) throws(StoreError) -> FrontierRow {
        do throws(RowError) {
            return unsafe try FrontierRow(bytes.span.bytes)
        } catch {
            throw .corrupt(path: store.path, reason: "a request in the history: \(error)")
        }
    }

    /// A page's stored request. Nil if it has none, if it acts, or if the module no longer has its step.
    static func pending(
        for page: PageRow, _ pass: HistoryPass, module: Int
    ) throws(StoreError) -> (page: PendingRequest, depth: Int)? {
        guard !page.request.isEmpty, let node = pass.module.nodeIndex(NodeKey(page.step)) else { return nil }
        let row = try read(page.request, in: pass.reader.store)
        if let parent = row.parent,
            pass.actionLinks?.isActionByURL(row.request.url, from: parent, module) == true
        {
            return nil
        }
        var request = row.request
        request.dontFilter = false
        let due = max(page.triedAt + 1, pass.revisits.flatMap { page.slot?.dueTime($0) } ?? 0)
        request.notes[note] = "\(request.url.fingerprint.low) \(due)"
        var parent = row.parent
        if pass.revisits == nil {
            // A page that nothing leads to any more is neither a seed nor a part of a list.
            (request.work, parent) = (nil, parent ?? request.url)
        } else {
            request.work?.traits.subtract([.nextPage, .urgent])
        }
        return (
            PendingRequest(request: request, moduleIndex: module, nodeIndex: node, parent: parent), row.depth
        )
    }

    private static func isCredential(_ name: String) -> Bool {
        Redirects.isBoundToOrigin(name) && !["referer", "origin", "host"].contains(name.lowercased())
    }
}

extension PageTrail {
    /// Nil if the output has anything that a later pass could not repeat.
    init?(_ output: NodeOutput, items: [PageVisit.Item]) {
        var output: NodeOutput = output
        if output.annotator != nil { output.listLinks() }
        guard output.dispatches.isEmpty, !output.isFinished, !output.stopsRun, output.moreEntries == nil,
            output.listedRequests.allSatisfy(RepeatedRequest.isLasting)
        else { return nil }
        self.init()
        self.items = items.map { ($0.key, $0.digest) }
        var listed: Set<URLFingerprint> = []
        // A stored link would lose the mark that keeps it from being followed.
        for request in output.listedRequests where request.origin != .refusedLink {
            if request.isPlain, request.isStep, !request.dontFilter, request.priority == 0,
                request.url.route == nil
            {
                add(request.url, &listed)
            } else {
                requests.append((request.node?.name ?? "", request.isStep, RepeatedRequest.row(request)))
            }
        }
        guard let found = output.links else { return }
        var plain: Set<URLFingerprint> = []
        let (urls, ends) = found.plainURLs()
        for index in found.indices where !found.isRepeat(at: index) {
            let range = Int(index == 0 ? 0 : ends[index - 1])..<Int(ends[index])
            if !range.isEmpty, !plain.insert(URLFingerprint(urls.span.extracting(range))).inserted {
                continue
            }
            add(found.target(at: index), &listed)
        }
    }

    /// The output of a page that was not modified, without the links that `isKnown` recognises by their hash.
    func output(in store: any Store, isKnown: (URLFingerprint) -> Bool) throws(StoreError) -> NodeOutput {
        var output = NodeOutput()
        for (step, isStep, row) in requests {
            var request = try RepeatedRequest.read(row, in: store).request
            if !step.isEmpty { request.node = NodeKey(step) }
            request.isStep = isStep
            output.follow(request)
        }
        let bytes = links.span
        var start = 0
        for end in bytes.indices where bytes[end] == UInt8(ascii: "\n") {
            let link = bytes.extracting(start..<end)
            start = end + 1
            if isKnown(URLFingerprint(link)) { continue }
            do throws(URLError) {
                output.follow(Request(try WebURL(utf8: link, base: nil, queryEncoding: .utf8)))
            } catch {
                throw .corrupt(path: store.path, reason: "a link in the history: \(error)")
            }
        }
        return output
    }

    private mutating func add(_ url: WebURL, _ listed: inout Set<URLFingerprint>) {
        let start = links.count
        links += url.href.utf8
        if let fragment = links[start...].firstIndex(of: UInt8(ascii: "#")) {
            links.removeSubrange(fragment...)
        }
        let hash = URLFingerprint(links.span.extracting(droppingFirst: start))
        if listed.insert(hash).inserted {
            links.append(UInt8(ascii: "\n"))
        } else {
            links.removeSubrange(start...)
        }
    }
}
