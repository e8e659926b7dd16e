// Error kinds and their names. `ErrorPolicy` decides how each is handled.

public import MocraFastPath

/// A kind of failure, under the name that metrics, policy, logs and items share.
///
/// Shape: a closed list; the raw value is the name that people and programs read.
public enum ErrorKind: String, Sendable, Hashable, CaseIterable {
    case dns
    case connect
    case reset
    case timeoutConnect = "timeout_connect"
    case timeoutFirstByte = "timeout_first_byte"
    case timeoutIdle = "timeout_idle"
    case timeoutTotal = "timeout_total"
    case slow
    case tls
    case `protocol`
    case decode
    case tooLarge = "too_large"
    case bomb
    case http429 = "http_429"
    case http503 = "http_503"
    case http5xx = "http_5xx"
    case http4xx = "http_4xx"
    case redirectLoop = "redirect_loop"
    /// A bot check, a consent wall or a login page came in place of the page.
    case standIn = "stand_in"
    case proxy
    case blocked
    case robots
    case scope
    case budget
    case trap
    case duplicate
    case parse
    case generate
    case middleware
    case poison
    case hang
    case sink
    case store
    case queue
    case raft
    case diskFull = "disk_full"
    case config
    case rateLimited = "rate_limited"
    case cancelled
    case `internal`

    /// The kind under which the engine counts a failed fetch.
    public init(_ kind: FetchErrorKind) {
        self =
            switch kind {
            case .dns: .dns
            case .connect: .connect
            case .reset: .reset
            case .timeoutConnect: .timeoutConnect
            case .timeoutFirstByte: .timeoutFirstByte
            case .timeoutIdle: .timeoutIdle
            case .slow: .slow
            case .timeoutTotal: .timeoutTotal
            case .tls: .tls
            case .protocol: .protocol
            case .decode: .decode
            case .tooLarge: .tooLarge
            case .bomb: .bomb
            case .proxy: .proxy
            case .blocked: .blocked
            case .cancelled: .cancelled
            case .config: .config
            case .internal: .internal
            }
    }

    /// Whether a URL that ended with this kind may work later. `FetchFailure.isTransient` refines this for
    /// DNS, TLS and robots.txt failures.
    package var isTransient: Bool {
        switch self {
        case .dns, .connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow,
            .http429, .http503, .http5xx, .proxy, .internal:
            true
        default: false
        }
    }

    /// Whether the host took the request and did not finish its response in time.
    package var isResponseTimeout: Bool {
        self == .timeoutFirstByte || self == .timeoutIdle || self == .timeoutTotal || self == .slow
    }

    /// The kind for a response's status; nil if the status is not an error.
    public init?(status: Int) {
        switch status {
        case 429: self = .http429
        case 503: self = .http503
        case 500..<600: self = .http5xx
        case 400..<500: self = .http4xx
        default: return nil
        }
    }
}
