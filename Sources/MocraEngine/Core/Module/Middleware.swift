public import MocraFastPath

/// Sees the requests, responses and items of an engine's modules, and may change or drop them.
///
/// ```swift
/// struct OnlyWithPrice: Middleware {
///     func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
///         item["price"] == nil ? .drop : .keep
///     }
/// }
/// try engine.use(OnlyWithPrice(), for: ["shop"])
/// ```
/// The default implementations do nothing. An error that they throw fails the page.
///
/// Isolation: as for `Node`. Cost: a module with middleware parses each item's JSON again.
public protocol Middleware: Sendable {
    /// Requests pass lower weights first; responses and items pass them last.
    var weight: Int { get }

    /// Called once for each request, before it is queued.
    func request(_ request: inout Request, _ place: MiddlewarePlace) async throws -> MiddlewareVerdict

    /// Called just before each attempt, for signatures and short-lived tokens. It must not wait. Archives
    /// record the request without these changes.
    func send(_ request: inout FetchRequest, _ place: MiddlewarePlace)

    /// Every response to a page's request, whatever its status, before the retry policy.
    func fetched(_ response: borrowing Response, _ attempt: FetchAttempt) async throws -> FetchVerdict

    /// A fetch without a response, before the retry policy. It is not called during an outage of this
    /// machine's network, nor for a request that the address policy refuses.
    func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) async throws -> FetchVerdict

    /// A successful response, before its node parses it.
    func response(_ response: borrowing Response, _ place: MiddlewarePlace) async throws -> MiddlewareVerdict

    /// An item, before it goes to the sinks.
    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict
}

extension Middleware {
    public var weight: Int { 0 }

    public func request(
        _ request: inout Request, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { .keep }

    public func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) {}

    public func fetched(_ response: borrowing Response, _ attempt: FetchAttempt) async throws -> FetchVerdict
    { .keep }

    public func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) async throws -> FetchVerdict {
        .keep
    }

    public func response(
        _ response: borrowing Response, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { .keep }

    public func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict { .keep }
}

/// Where a request, response or item comes from.
public struct MiddlewarePlace: Sendable, Equatable {
    public var module: String
    public var node: NodeKey
    let moduleCache: ModuleCache

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    public static func == (left: MiddlewarePlace, right: MiddlewarePlace) -> Bool {
        left.module == right.module && left.node == right.node
    }
}

/// What happens to a request or response. A drop is counted as `dropped`, except for the requests of a step's
/// `generate`.
public enum MiddlewareVerdict: Sendable, Equatable {
    case keep, drop
}

/// What happens to an item.
public enum ItemVerdict: Sendable {
    case keep, drop
    case replace(any JSONRepresentable)
}

/// The middleware of one module.
package struct MiddlewareChain: Sendable {
    /// In ascending order of weight.
    package let all: [any Middleware]
    let module: String
    let cache: ModuleCache

    package func place(_ node: NodeKey) -> MiddlewarePlace {
        MiddlewarePlace(module: module, node: node, moduleCache: cache)
    }

    package func send(_ request: inout FetchRequest, _ node: NodeKey) {
        for one in all { one.send(&request, place(node)) }
    }

    /// Wraps a step, so that its requests, responses and items pass through the chain.
    func around(_ node: ErasedNode) -> ErasedNode {
        var outer = node
        let place = place(node.key)
        outer.generate = { input, context in
            var skips = 0
            return try await kept(try await node.generate(input, context), place, &skips)
        }
        if let stream = node.stream {
            outer.stream = { input, context, outlet in
                let inner = RequestOutlet { requests in
                    var skips = 0
                    for request in try await kept(requests, place, &skips) { try await outlet.send(request) }
                }
                inner.awaitIdle = { try await outlet.waitUntilIdle() }
                try await stream(input, context, inner)
                try await inner.finish()
            }
        }
        outer.parse = { response, context in
            for one in all.reversed() where try await one.response(response, place) == .drop {
                var output = NodeOutput()
                output.skip(for: .dropped)
                return output
            }
            return try await filtered(try await node.parse(response, context), place)
        }
        outer.handleStatus = { response, context in
            try await filtered(try await node.handleStatus(response, context), place)
        }
        outer.handleFailure = { failure, request, context in
            try await filtered(try await node.handleFailure(failure, request, context), place)
        }
        return outer
    }

    private func filtered(_ output: NodeOutput, _ place: MiddlewarePlace) async throws -> NodeOutput {
        var skips = 0
        let requests = try await kept(output.requests, place, &skips)
        let items = try await kept(output.items, place, &skips)
        var output = output.replacing(requests: requests, items: items)
        output.skip(skips, for: .dropped)
        return output
    }

    private func kept(
        _ requests: [Request], _ place: MiddlewarePlace, _ skips: inout Int
    ) async throws -> [Request] {
        var kept: [Request] = []
        kept.reserveCapacity(requests.count)
        for var request in requests {
            var verdict = MiddlewareVerdict.keep
            for one in all where verdict == .keep { verdict = try await one.request(&request, place) }
            if verdict == .keep { kept.append(request) } else { skips += 1 }
        }
        return kept
    }

    private func kept(
        _ items: ItemBatch, _ place: MiddlewarePlace, _ skips: inout Int
    ) async throws -> ItemBatch {
        var kept = ItemBatch()
        for line in items.lines.split(separator: UInt8(ascii: "\n")) {
            var item = try JSONDocument(line.span, faults: ExtractionFaults()).root
            var isKept = true
            for one in all.reversed() where isKept {
                switch try await one.item(item, place) {
                case .keep: break
                case .drop: isKept = false
                case .replace(let value):
                    var writer = JSONWriter()
                    value.writeJSON(to: &writer)
                    item = try JSONDocument(writer.bytes.span, faults: ExtractionFaults()).root
                }
            }
            if isKept { kept.append(item) } else { skips += 1 }
        }
        return kept
    }
}
