import MocraFastPath
import Synchronization

/// Authenticates API requests, and checks their role and rate limit.
///
/// Isolation: any thread.
final class APIAdmission: Sendable {
    /// The address and API key of a request's sender.
    struct Credentials {
        let address: String
        let key: String?
        /// How the key was sent, as a metrics label.
        let method: String

        /// Reads the headers `Authorization` and `X-API-Key`. A bearer token wins.
        init(address: String, authorization: String?, apiKey: String?) {
            self.address = address
            let scheme = "bearer".utf8
            if let text = authorization?.utf8, text.starts(with: scheme, by: { $0 | 0x20 == $1 }),
                text.dropFirst(scheme.count).first == UInt8(ascii: " ")
            {
                (key, method) = (String(Substring(text.dropFirst(scheme.count + 1))), "bearer")
            } else {
                (key, method) = (apiKey, apiKey == nil ? "none" : "x-api-key")
            }
        }
    }

    /// The rate-limit bucket that a request is charged to.
    private enum Bucket: Hashable {
        case caller(String)
        /// Requests without a valid key, by address. They cannot exhaust a valid caller's rate there.
        case guesses(String)
    }

    private struct State {
        var keys: APIKeys
        var perSecond: Int
        var rates: RateLimitMachine<Bucket>
    }

    private let state: Mutex<State>
    private let meter: APIMeter

    init(_ keys: APIKeys, perSecond: Int, _ meter: APIMeter) {
        let rates = RateLimitMachine(defaultLimit: Self.limit(perSecond))
        state = Mutex(State(keys: keys, perSecond: perSecond, rates: rates))
        self.meter = meter
    }

    /// Replaces the keys and the rate limit. Returns whether the keys changed.
    func take(_ keys: APIKeys, perSecond: Int) -> Bool {
        state.withLock { state in
            defer { (state.keys, state.perSecond) = (keys, perSecond) }
            state.rates.defaultLimit = Self.limit(perSecond)
            return state.keys != keys
        }
    }

    /// Charges a request to its rate limit, then authenticates and authorizes it.
    ///
    /// Errors: 401, 403 and 429.
    func admit(_ credentials: Credentials, to route: APIRoute) throws(APIError) -> APICaller {
        let access = route.access
        let (verdict, bucket) = identify(credentials, access)
        countGuess(credentials, bucket)
        guard state.withLock({ $0.rates.acquire(CollectionOfOne(bucket), at: .now()) }) == .go else {
            throw overRate
        }
        switch verdict {
        case .noneKnown:
            throw APIError(
                403, "no_keys", "this route needs an API key, but the node has none configured",
                hint: "set api.api_key_file, or MOCRA_API__API_KEY")
        case .wrong where credentials.key == nil:
            throw APIError(
                401, "key_missing", "an API key is required",
                hint: "send Authorization: Bearer KEY, with a key from api.api_key_file")
        case .wrong: throw APIError(401, "key_wrong", "the API key is not valid for this node")
        case .caller(let caller):
            guard access != .everybody else { return caller }
            let isAllowed = access == .read || caller.role == .write || caller.role == .jobs
            let isInScope = route.scope != .node || !caller.accounts.isBound
            meter.authenticated(method: credentials.method, isAllowed && isInScope ? "accepted" : "forbidden")
            guard isInScope else {
                throw APIError(
                    403, "key_scope", "the API key is bound to accounts, and this route is node-wide")
            }
            guard isAllowed else {
                throw APIError(403, "key_role", "the API key is read-only, and this route needs write access")
            }
            return caller
        }
    }

    /// Whether the request exceeds its rate limit, and should get `overRate`. If not, nothing is charged, and
    /// `admit` decides.
    func refusesAtOnce(_ credentials: Credentials, to access: APIRoute.Access) -> Bool {
        let (_, bucket) = identify(credentials, access)
        if state.withLock({ $0.rates.peek(CollectionOfOne(bucket), at: .now()) }) == .go { return false }
        countGuess(credentials, bucket)
        return true
    }

    /// The rate is at least one request per second, so a Retry-After of 1 is always enough.
    var overRate: APIError {
        let rate = state.withLock { $0.perSecond }
        return APIError(429, "rate", "more than \(rate) requests/s (api.rate_limit)", retryAfterS: 1)
    }

    private func identify(_ credentials: Credentials, _ access: APIRoute.Access) -> (APIKeys.Verdict, Bucket)
    {
        let verdict: APIKeys.Verdict =
            access == .everybody
            ? .caller(APICaller(name: credentials.address))
            : state.withLock { $0.keys }.verdict(on: credentials.key ?? "")
        guard case .caller(let caller) = verdict else { return (verdict, .guesses(credentials.address)) }
        return (verdict, .caller(caller.name))
    }

    private func countGuess(_ credentials: Credentials, _ bucket: Bucket) {
        guard case .guesses = bucket else { return }
        meter.authenticated(method: credentials.method, credentials.key == nil ? "missing" : "wrong")
    }

    private static func limit(_ perSecond: Int) -> RateLimitMachine<Bucket>.Limit {
        .init(perSecond: Double(perSecond), burst: perSecond)
    }
}
