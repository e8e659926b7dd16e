import HTTPTypes
import MocraEngine

/// The modules' shared cache over HTTP. Values are JSON strings.
struct CacheRoutes: RouteGroup {
    let node: NodeContext

    private static let ttlRange = 0...(SharedCache.lifetimeMsMax / 1_000)
    /// The integers that every JSON parser reads exactly.
    private static let amountRange = (1 - (1 << 53))...((1 << 53) - 1)
    private static let ttl = APISchema.Member("ttl_secs", .integer(ttlRange), isRequired: false)
    private static let ttlText = " ttl_secs defaults to cache.ttl, and 0 means no expiry."

    private static let full = (507, "The cache is full.")
    private static let unavailable = (
        503, "The cluster has no quorum, or the node cannot use its disk. A write may still take effect."
    )

    /// Each account has its own keys.
    var routes: [APIRoute] {
        (valueRoutes + atomicRoutes).map { route in
            var route = route
            route.parameters.append(.account)
            route.others.append(RegionDirectory.redirection)
            return route
        }
    }

    private var valueRoutes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: "/cache/{key}", access: .read, scope: .accounts,
                text: "Read a value from the shared cache. The read is linearizable.",
                others: [(404, "The key is absent."), (409, "The value is not UTF-8."), Self.unavailable],
                answers: (200, .object([.init("value", .string)])),
                handle: cacheHandler { cache, key, _ in
                    guard let value = try await cache.string(key) else {
                        throw APIError(404, "no_key", "the cache has no such key")
                    }
                    return try .json(["value": value])
                }),
            APIRoute(
                method: .put, pattern: "/cache/{key}", access: .write, scope: .accounts,
                text: "Write a value to the shared cache." + Self.ttlText,
                body: .object([.init("value", .string), Self.ttl]),
                others: [Self.full, Self.unavailable], answers: (200, .done),
                handle: cacheHandler { cache, key, body in
                    try await cache.set(key, Self.cacheValue(body), ttl: Self.lifetime(body))
                    return .done
                }),
            APIRoute(
                method: .delete, pattern: "/cache/{key}", access: .write, scope: .accounts,
                text: "Delete a key from the shared cache. deleted is false if it was absent.",
                others: [Self.unavailable],
                answers: (200, .object([.init("deleted", .boolean)])),
                handle: cacheHandler { cache, key, _ in try .json(["deleted": await cache.delete(key)]) }),
        ]
    }

    private var atomicRoutes: [APIRoute] {
        [
            APIRoute(
                method: .post, pattern: "/cache/{key}/compare-and-set", access: .write, scope: .accounts,
                text: "Write a value if the key holds expected or, without expected, if the key is absent."
                    + Self.ttlText,
                body: .object([
                    .init("expected", .string, isRequired: false), .init("value", .string), Self.ttl,
                ]),
                others: [Self.full, Self.unavailable],
                answers: (200, .object([.init("swapped", .boolean)])),
                handle: cacheHandler { cache, key, body in
                    let isSwapped = try await cache.compareAndSet(
                        key, expected: body?.text("expected", max: SharedCache.valueBytesMax),
                        to: Self.cacheValue(body), ttl: Self.lifetime(body))
                    return try .json(["swapped": isSwapped])
                }),
            APIRoute(
                method: .post, pattern: "/cache/{key}/increment", access: .write, scope: .accounts,
                text: "Add to a counter, 1 by default. A new counter starts at 0 and expires after ttl_secs."
                    + Self.ttlText,
                body: .object([.init("by", .integer(Self.amountRange), isRequired: false), Self.ttl]),
                others: [
                    (409, "The value is not an integer, or the sum overflows."), Self.full,
                    Self.unavailable,
                ], answers: (200, .object([.init("value", .integer(nil))])),
                handle: cacheHandler { cache, key, body in
                    let amount = try body?.number("by", Self.amountRange) ?? 1
                    let sum = try await cache.increment(key, by: amount, ttl: Self.lifetime(body))
                    return try .json(["value": sum])
                }),
        ]
    }

    /// Passes the key to `handle`, and turns the cache's errors into responses.
    private func cacheHandler(
        _ handle: @escaping @Sendable (SharedCache, String, APIBody?) async throws -> APIResponse
    ) -> @Sendable (APICall) async throws -> APIResponse {
        { call in
            let cache = manager.sharedCache.scoped(
                to: try node.account(call.query["account"], for: call.caller),
                limits: manager.setup.configuration.limits.accounts)
            do {
                return try await handle(cache, call.place["key"] ?? "", call.body)
            } catch let error as SharedCacheError {
                let (status, code) =
                    switch error {
                    case .invalidKey: (400, "key")
                    case .valueTooLarge: (413, "body_size")
                    case .invalidLifetime: (400, "field")
                    case .full: (507, "cache_full")
                    case .notAnInteger, .overflow, .coding: (409, "cache_value")
                    case .unavailable: (503, "unavailable")
                    }
                throw APIError(status, code, error.description, retryAfterS: status == 503 ? 1 : nil)
            }
        }
    }

    private static func cacheValue(_ body: APIBody?) throws(APIError) -> String {
        guard let value = try body?.text("value", max: SharedCache.valueBytesMax) else {
            throw APIError(400, "field", "value: missing, accepted: a string")
        }
        return value
    }

    private static func lifetime(_ body: APIBody?) throws(APIError) -> SharedCache.Lifetime {
        guard let seconds = try body?.number("ttl_secs", ttlRange) else { return .standard }
        return seconds == 0 ? .never : .after(.seconds(seconds))
    }
}
