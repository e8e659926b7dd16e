import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine

/// The options that select what `mocra domains` works on: a crawl's state directory, or a node.
struct SteeredCrawl: ParsableArguments {
    struct Listing: Codable {
        struct Override: Codable {
            var delayMs: Int?
            var blockedUntil: String?
            var droppedFor: String?
            var removesSince: String?
            var maxPages: Int?
        }

        var domains: [DomainSummary]
        var overrides: [String: Override]?
    }

    /// A change of one override.
    enum Change {
        case block(reason: String, removes: Bool)
        case budget(pages: Int)
        case delay(ms: Int)
        case unset(HostOrder.Field)
    }

    private struct Page: Decodable {
        var urls: [WaitingURL]
        var next: String?
        var unavailable: [String]?
    }

    @OptionGroup var crawl: KeptCrawl
    @OptionGroup var node: NodeAddress

    private var isNode: Bool { crawl.state == nil && node.isGiven }

    func validate() throws {
        guard crawl.state == nil || node.access.api == nil else {
            throw ValidationError("--state and --api both select the crawl: use only one")
        }
    }

    func listing(run: String?, limit: Int, order: DomainOrder) async throws -> Listing {
        if isNode {
            return try await get(
                "/runs/\(try await id(run))/domains", ["limit": "\(limit)", "sort": order.rawValue])
        }
        try refuse(run)
        let domains = try await crawl.open { try $0.domains.top(limit, by: order) }
        let orders = try CrawlOverrides(state: try StatePath.find(crawl.state)).read()
        return Listing(
            domains: domains,
            overrides: orders.mapValues {
                .init(
                    delayMs: $0.delayMs, droppedFor: $0.droppedFor, removesSince: $0.removesSince,
                    maxPages: $0.maxPages)
            })
    }

    func forEachPage(run: String?, _ query: QueueQuery, _ visit: ([WaitingURL]) throws -> Void) async throws {
        guard isNode else {
            try refuse(run)
            return try await crawl.open { stored in
                var query = query
                // Each page begins with a read of the index of hosts.
                query.limit = 20_000
                while case let urls = try stored.queue.urls(query), let last = urls.last {
                    try visit(urls)
                    _ = query.resume(after: last.position)
                }
                guard try stored.queue.hasLinksInTransit() else { return }
                Terminal.printError(
                    "mocra: warning: the list lacks the links that were found last. They are queued when the"
                        + " crawl stops with Ctrl-C, or resumes after a kill")
            }
        }
        let path = "/runs/\(try await id(run))/queue"
        var parameters = ["limit": "\(query.limit)", "deferred": "\(query.isDeferred)"]
        parameters["domain"] = query.domain
        repeat {
            let page: Page = try await get(path, parameters)
            try visit(page.urls)
            guard page.unavailable == nil else {
                throw ExitError(ExitError.failed, "the export is incomplete")
            }
            parameters["cursor"] = page.next
        } while parameters["cursor"] != nil
    }

    /// Visits all domains from the highest value down, until `visit` returns false. A node's are sorted here,
    /// in memory.
    func forEachDomain(run: String?, by order: DomainOrder, _ visit: (_ rank: Int, DomainSummary) -> Bool)
        async throws
    {
        guard isNode else {
            try refuse(run)
            return try await crawl.open { try $0.domains.forEach(by: order, visit) }
        }
        var all: [DomainSummary] = []
        let id = try await exportedID(run)
        try await node.forEachPage(of: "/runs/\(id)/export/domains", [:]) { page in
            all += try JSONDecoder().decode(Listing.self, from: Data(page.bytes)).domains
        }
        guard !all.isEmpty else { throw ExitError(ExitError.failed, "run \(id) has no domains") }
        try order.rank(all, visit)
    }

    /// A job's name stands for its last whole pass here, since each pass recounts its votes.
    private func exportedID(_ run: String?) async throws -> String {
        let given = try await id(run)
        let latest = try await node.ask("/runs/\(given)")
        let latestID = latest["id"].text ?? given
        guard latest["pass"].isObject, run == nil || run == latest["name"].text else { return latestID }
        var pass = latest
        while !["completed", "limited"].contains(pass["state"].text) {
            // Retention may have deleted it.
            guard let previous = pass["pass"]["previous"].text,
                let earlier = try? await node.ask("/runs/\(previous)")
            else {
                Terminal.printError("mocra: no whole pass was found, so these are the figures of \(latestID)")
                return latestID
            }
            pass = earlier
        }
        return pass["id"].text ?? latestID
    }

    /// Whether this is a local crawl that has no history, and so knows no items.
    var lacksHistory: Bool {
        get throws {
            guard !isNode, let path = try? StatePath.find(crawl.state) else { return false }
            return try CrawlState.plan(in: path)?.keepsHistory == false
        }
    }

    /// Goes by the public suffix list of `state`, or else by the installed one.
    private static func checkRegistrable(_ names: [String], in state: String?) throws {
        do throws(StoreError) {
            if let state { try PinnedSuffixList.follow(state) }
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
        for name in names {
            guard case let whole = HostOrder.budgetName(for: name), whole != name else { continue }
            throw ExitError(
                ExitError.wrongUse, "only a registrable domain has a budget: use \(whole.dropFirst(2))")
        }
    }

    /// - Parameter names: As `HostOrder.name` returns them.
    func apply(_ change: Change, to names: [String]) async throws {
        guard !isNode else {
            do {
                for name in names { try await send(change, for: name) }
            } catch {
                // The node's public suffix list decides, but a subdomain is still a usage error.
                if case .budget = change { try Self.checkRegistrable(names, in: nil) }
                throw error
            }
            return
        }
        // A schedule has no crawl before its first run, so its own directory is used.
        let schedule = crawl.state.flatMap {
            FileManager.default.fileExists(atPath: $0 + "/schedules.json") ? $0 : nil
        }
        let state = try schedule ?? StatePath.find(crawl.state)
        guard !RunDirectory(state).belongsToNode else {
            throw ExitError(ExitError.wrongUse, "\(state) belongs to a node: steer it with --api URL")
        }
        if case .budget = change { try Self.checkRegistrable(names, in: state) }
        try CrawlOverrides(state: state).update { orders in
            for name in names {
                var order = orders[name] ?? HostOrder()
                switch change {
                case .block(let reason, let removes): order.block(for: reason, removes: removes)
                case .budget(let pages): order.maxPages = pages
                case .delay(let ms): order.delayMs = ms
                case .unset(.block) where order.droppedFor == nil: throw Self.notBlocked(name)
                case .unset(let field): order.unset(field)
                }
                orders[name] = order
            }
        }
    }

    private func send(_ change: Change, for name: String) async throws {
        let path = "/frontier/" + NodeAddress.escaped(name)
        let body: [String: Any]
        switch change {
        case .block(let reason, let removes):
            let query = "?reason=" + NodeAddress.escaped(reason) + (removes ? "&remove=true" : "")
            _ = try await node.ask(path + query, method: "DELETE")
            return
        case .budget(let pages): body = ["max_pages": pages]
        case .delay(let ms): body = ["delay_ms": ms]
        case .unset(let field):
            // An empty PATCH returns the current override, even for a host that no run has seen.
            if field == .block,
                try await node.ask(path, method: "PATCH", body: [:])["order"]["dropped_for"].text == nil
            {
                throw Self.notBlocked(name)
            }
            body = ["unset": [field.rawValue]]
        }
        _ = try await node.ask(path, method: "PATCH", body: body)
    }

    private static func notBlocked(_ name: String) -> ExitError {
        ExitError(
            ExitError.wrongUse,
            "\(name) has no block of its own: see the overrides in mocra domains, and your block lists")
    }

    private func refuse(_ run: String?) throws {
        if run != nil { throw ExitError(ExitError.wrongUse, "--run selects a run of a node: add --api URL") }
    }

    /// The given run, or else the node's only running one, or else its newest.
    private func id(_ run: String?) async throws -> String {
        if let run { return NodeAddress.escaped(run) }
        let running = try await node.ask("/runs?state=running&limit=2")["runs"].list
        guard running.count < 2 else {
            throw ExitError(
                ExitError.wrongUse, "several runs are active: choose one of mocra runs with --run ID")
        }
        let found = running.isEmpty ? try await node.ask("/runs?limit=1")["runs"].list : running
        guard let id = found.first?["id"].text else {
            throw ExitError(ExitError.failed, "the node has no runs")
        }
        return id
    }

    private func get<Value: Decodable>(_ path: String, _ parameters: [String: String]) async throws -> Value {

        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return try decoder.decode(
            Value.self, from: Data(try await node.ask(NodeAddress.path(path, parameters), isSlow: true).bytes)
        )
    }
}
