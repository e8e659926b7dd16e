extension FetchClient {
    /// A client's settings. Start from a preset, and change what you need.
    public struct Configuration: Sendable {
        /// For URLs that users or other systems supply. Loopback, private and link-local addresses are
        /// refused, on every hop. A whole body may have 10 MiB, and may be 1,100 times its encoded size,
        /// which is more than gzip can reach.
        public static var untrustedURLs: Configuration {
            var preset = Configuration(bodyBytesMax: 10 << 20, streamIdleTimeout: .seconds(60))
            preset.network.poolPerHost = 32
            preset.network.maxDecompressionRatio = 1_100
            return preset
        }

        /// For hosts that you configure. Any address is allowed, and the search domains of resolv.conf apply,
        /// so that short names work in Kubernetes. A whole body may have 256 MiB.
        public static var internalServices: Configuration {
            var preset = Configuration(bodyBytesMax: 256 << 20, streamIdleTimeout: .seconds(300))
            preset.network.addressPolicy = .any
            preset.network.usesSearchDomains = true
            preset.network.poolPerHost = 256
            preset.network.spreadsConnections = true
            preset.network.dnsNegativeCacheMs = 2_000
            preset.network.maxDecompressionRatio = 1_000_000
            return preset
        }

        /// TLS, DNS, proxies, the pool and the address policy. Of its timeouts only `connectTimeoutMs`
        /// applies, and ``bodyBytesMax`` replaces its `maxResponseSizeBytes`.
        ///
        /// Set its `window` for bulk fetching. Calls then wait for their turn without a deadline, and each
        /// attempt gets the whole timeout.
        public var network = FetchConfiguration()
        /// The number of I/O threads. Hosts are divided among them.
        public var loops = 1
        /// The deadline of a call that sets none, including its redirects and retries. For a stream it ends
        /// with the response's head.
        public var timeout = Duration.seconds(30)
        /// The default of ``Request/firstByteTimeout``. Nil leaves each attempt the rest of the deadline.
        public var firstByteTimeout: Duration?
        /// Runs around each attempt, the first one outermost.
        public var middleware: [any FetchMiddleware] = []
        /// The longest pause in the body of a stream that has no timeout of its own. Nil waits forever.
        public var streamIdleTimeout: Duration?
        /// The largest body that ``FetchClient/send(_:)`` accepts, after decoding. It does not limit streams.
        public var bodyBytesMax: Int
        /// Headers for each request that does not set them itself.
        public var headers: [HeaderField] = []
        /// The policy of requests that set none.
        public var redirects = RedirectPolicy.follow()
        /// The policy of requests that set none.
        public var retry = RetryPolicy.idempotent
        /// Limits the retries to a host to a share of its requests, so that they cannot overload it.
        public var retryBudget = RetryBudget.Configuration()
        /// Stores and sends cookies. Nil ignores them.
        public var cookies: FetchCookieJar?
        /// The path of a Unix socket that gets all requests, whatever their hosts. See
        /// ``Request/unixSocket``.
        public var unixSocket: String?

        private init(bodyBytesMax: Int, streamIdleTimeout: Duration) {
            self.bodyBytesMax = bodyBytesMax
            self.streamIdleTimeout = streamIdleTimeout
            network.tcpKeepAliveMs = 15_000
        }

        package func check() throws(FetchError) {
            guard timeout > .zero else { throw .invalid("timeout is \(timeout), but must be positive") }
            guard streamIdleTimeout.map({ $0 > .zero }) ?? true else {
                throw .invalid("streamIdleTimeout must be positive, or nil for none")
            }
            guard firstByteTimeout.map({ $0 > .zero }) ?? true else {
                throw .invalid("firstByteTimeout must be positive, or nil for none")
            }
            guard bodyBytesMax > 0 else {
                throw .invalid("bodyBytesMax is \(bodyBytesMax), but must be positive")
            }
            guard retryBudget.isValid else {
                throw .invalid("the ratio and perSecondMin of retryBudget must be 0 or more")
            }
        }
    }

    /// Which redirects are followed.
    ///
    /// A redirect to another origin drops `Cookie`, `Host`, `Origin`, `Referer`, every header whose name
    /// contains `auth`, `token` or `secret` or ends in `key`, and ``privateHeaders``.
    public struct RedirectPolicy: Sendable, Equatable {
        /// The most redirects of one call. More are an error. With 0, a redirect is returned as the response.
        public var hopsMax: Int
        /// Whether to follow a redirect to another scheme, host or port. If not, it is the response.
        public var leavesOrigin = true
        /// Whether to follow a redirect from https to http. If not, it is an error.
        public var allowsDowngrade = false
        /// The names of further headers that must not reach another origin.
        public var privateHeaders: [String] = []

        /// Returns a redirect as the response.
        public static let manual = RedirectPolicy(hopsMax: 0)
        /// Follows up to 10 redirects within the request's origin.
        public static let sameOrigin = RedirectPolicy(hopsMax: 10, leavesOrigin: false)

        /// Follows redirects to any origin.
        public static func follow(
            max: Int = 10, allowsDowngrade: Bool = false, privateHeaders: [String] = []
        ) -> RedirectPolicy {
            RedirectPolicy(hopsMax: max, allowsDowngrade: allowsDowngrade, privateHeaders: privateHeaders)
        }
    }

    /// Which failures are retried: responses with one of ``statuses``, and by default errors that are
    /// `isRetryable`.
    ///
    /// A retry waits at least as long as `Retry-After` asks. If it would miss the deadline, or the host's
    /// budget is spent, the call ends with the last response or error.
    public struct RetryPolicy: Sendable, Equatable {
        /// The most retries of one call.
        public var retriesMax: Int
        /// Whether POST, PATCH and other methods that are not idempotent are retried too. If not, they are
        /// retried only when no connection could be made.
        public var includesAnyMethod = false
        /// Whether errors are retried too. A server may have processed a request that ended with one.
        public var includesErrors = true
        /// The statuses that are retried.
        public var statuses = [408, 429, 502, 503, 504]
        /// The waits before retries.
        public var schedule = RetrySchedule.fullJitter(baseMs: 200, maxMs: 5_000)

        /// Retries nothing.
        public static let never = RetryPolicy(retriesMax: 0)
        /// Retries GET, HEAD, OPTIONS, TRACE, PUT and DELETE up to twice.
        public static let idempotent = RetryPolicy(retriesMax: 2)
        /// Retries any request up to twice. The server may then process it more than once.
        public static let anyMethod = RetryPolicy(retriesMax: 2, includesAnyMethod: true)

        /// Retries any request up to twice, but only after these statuses. Use it for a POST to a server that
        /// responds with them before it processes anything.
        public static func only(statuses: [Int]) -> RetryPolicy {
            RetryPolicy(retriesMax: 2, includesAnyMethod: true, includesErrors: false, statuses: statuses)
        }

        /// This policy with another number of retries.
        public func upTo(_ retries: Int) -> RetryPolicy {
            var policy = self
            policy.retriesMax = retries
            return policy
        }
    }

    /// Whether a response's content coding is removed.
    public enum Decoding: Sendable {
        /// Asks for gzip, deflate, Brotli and zstd, and decodes them. A range and an unknown coding stay
        /// encoded, and keep their `Content-Encoding`.
        case automatic
        /// Returns the bytes as sent. It asks for no coding, unless the request has an `Accept-Encoding`.
        case none
    }
}
