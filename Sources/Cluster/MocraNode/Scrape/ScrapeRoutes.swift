import HTTPTypes
import MocraEngine

/// Firecrawl's v2 routes, which `api.scrape` enables.
struct ScrapeRoutes: RouteGroup {
    static let prefix = "/v2/"

    let node: NodeContext

    private static let unusable = (422, "A URL, selector, pattern, header or action is invalid.")
    private static let disabled = (409, "The account or the module is disabled.")
    private static let fetchFaults = [
        (
            403,
            "The key lacks permission, or robots.txt, a usage preference or the address policy forbids it."
        ),
        (408, "The page or the request's body did not arrive in time."), disabled,
        (422, "An option is invalid, or the page is unreachable, too large or unreadable."),
    ]

    /// A fixed credit balance. Clients stop when it is low, so it is the largest number that all can read.
    private static var credits: APIResponse {
        .scrapeAPI { writer in
            writer.key("data")
            writer.beginObject()
            for name in ["remainingCredits", "planCredits"] { writer.field(name, Int(Int32.max)) }
            writer.endObject()
        }
    }

    /// The routes. Each POST route also takes an account, and may redirect to another region.
    var routes: [APIRoute] {
        table.map { route in
            guard route.method == .post else { return route }
            var route = route
            route.parameters.append(.account)
            route.others.append(RegionDirectory.redirection)
            return route
        }
    }

    private var table: [APIRoute] {
        let direct = DirectScrapes(node.manager)
        return [
            APIRoute(
                method: .post, pattern: "/v2/scrape", access: .write, scope: .accounts,
                text: "Fetch one page as a document.",
                body: ScrapeSchemas.scrape, others: Self.fetchFaults, answers: (200, ScrapeSchemas.scraped),
                isQuick: true,
                handle: { call in try await direct.scrape(try await admit(.scrape, call), call) }),
            APIRoute(
                method: .post, pattern: "/v2/map", access: .write, scope: .accounts,
                text: "List the URLs of a site.",
                body: ScrapeSchemas.map, others: Self.fetchFaults, answers: (200, ScrapeSchemas.mapped),
                handle: { call in try await direct.map(try await admit(.map, call), call) }),
            APIRoute(
                method: .get, pattern: "/v2/team/credit-usage", access: .read, scope: .shared,
                text: "Test a key. mocra does not count credits, so they never run out.",
                answers: (200, ScrapeSchemas.credits), handle: { _ in Self.credits }),
        ] + jobRoutes(.crawl, "/v2/crawl", "crawl", ScrapeSchemas.crawl)
            + jobRoutes(.batch, "/v2/batch/scrape", "batch scrape", ScrapeSchemas.batch)
    }

    private func jobRoutes(_ kind: ScrapeRequest.Kind, _ path: String, _ noun: String, _ body: APISchema)
        -> [APIRoute]
    {
        let jobs = ScrapeJobs(node: node, kind: kind, path: path)
        let missing = (404, "Job not found.")
        return [
            APIRoute(
                method: .post, pattern: path, access: .write, scope: .accounts, text: "Start a \(noun).",
                headers: [.init("x-idempotency-key", .string, "A repeated key returns the same job.")],
                body: body, others: [Self.disabled, Self.unusable], answers: (200, ScrapeSchemas.started),
                handle: { call in try await jobs.start(try await admit(kind, call), call) }),
            APIRoute(
                method: .get, pattern: path + "/{id}", access: .read, scope: .accounts,
                text: "Get the status of a \(noun), and a page of its documents.",
                parameters: [
                    .init("cursor", .pattern(JobResults.Cursor.pattern), "As in the `next` URL."),
                    .init(
                        "limit", .integer(1...1_000), "Maximum documents (default: 8 MiB of them)."),
                ], others: [missing, (409, "The cursor is outdated."), (410, "The documents are lost.")],
                answers: (200, ScrapeSchemas.status),
                handle: jobs.status),
            APIRoute(
                method: .get, pattern: path + "/{id}/errors", access: .read, scope: .accounts,
                text: "List the URLs of a \(noun) that have no document.", others: [missing],
                answers: (200, ScrapeSchemas.errors), handle: jobs.errors),
            APIRoute(
                method: .delete, pattern: path + "/{id}", access: .write, scope: .accounts,
                text: "Cancel a \(noun).",
                others: [missing, (409, "The job has already ended.")],
                answers: (200, ScrapeSchemas.cancelled),
                handle: jobs.cancel),
        ]
    }

    /// A request that the node can take, with the order for its run.
    struct Admitted: Sendable {
        let request: ScrapeRequest
        let order: RunOrder
    }

    private func admit(_ kind: ScrapeRequest.Kind, _ call: APICall) async throws -> Admitted {
        // The empty account is the operator's, whose requests are always signed.
        let requested = call.query["account"].flatMap { $0.isEmpty ? nil : $0 }
        let account = try node.account(requested, for: call.caller, unbound: call.caller.name)
        guard let json = String(validating: call.upload, as: UTF8.self) else {
            throw APIError(400, "json", "the body is not valid JSON in UTF-8")
        }
        let request = try ScrapeRequest(kind, json: json)
        if request.document.render != nil {
            let renderer = node.manager.setup.downloaders[RenderJob.rendererName] as? any PageRenderer
            if let reason = renderer.map(\.missingRequirement) ?? RenderJob.noRenderer {
                throw APIError(
                    422, "no_browser", "waitFor, actions and screenshots need a browser: \(reason)")
            }
        }
        if node.health.isStopping { throw NodeError.stopping }
        if let reason = await node.health.refusal(of: [ScrapeModule.name]) {
            throw APIError(503, "not_ready", reason, hint: "see GET /status/readiness", retryAfterS: 10)
        }
        var order = RunOrder(modules: [ScrapeModule.name], account: account)
        order.scrapeJob = ScrapeJob(request, json: json)
        order.mayShed = !call.caller.accounts.isBound
        return Admitted(request: request, order: order)
    }
}

extension APIError {
    /// `{"success": false, "error", "code", "details"}`
    var scrapeAnswer: APIResponse {
        let isUnknown = code == "no_route"
        return .scrapeAPI(status: status, success: false) { writer in
            writer.field("error", isUnknown ? "this route is not supported, or api.scrape is false" : message)
            writer.field("code", code)
            if !hint.isEmpty { writer.field("details", hint) }
        }
    }
}

extension APIResponse {
    /// An object with `success`, and the members that `write` adds.
    static func scrapeAPI(status: Int = 200, success: Bool = true, _ write: (inout JSONWriter) -> Void)
        -> APIResponse
    {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("success", success)
        write(&writer)
        writer.endObject()
        return APIResponse(status: status, content: .bytes(writer.bytes))
    }
}
