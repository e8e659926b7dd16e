// Typed, validated entries of `policy.overrides[]`. The configuration reader adds file and line to errors.

public import MocraFastPath

/// Where in the life of a URL something failed.
public enum ErrorPhase: String, Sendable, CaseIterable {
    case generate
    case fetch
    case middleware
    case parse
    case sink
}

/// When a failure becomes a dead letter.
package enum DeadLetterRule: String, Sendable, CaseIterable {
    /// Never. The module gets the failure, unless its own code hangs.
    case never
    /// When no further retry follows, for any reason.
    case onExhausted = "on_exhausted"
    /// At the first failure, without a retry.
    case always
}

/// One entry of `policy.overrides[]`. It changes the handling of the failures that match all its conditions.
///
/// A nil condition matches everything, and a nil setting keeps the default.
public struct PolicyOverride: Sendable, Equatable {
    public var kind: ErrorKind?
    /// A host name and all names below it, in lower case without a dot at its end.
    public var domain: String?
    public var eventType: EnvelopeKind?
    public var phase: ErrorPhase?

    public var isRetryable: Bool?
    public var backoff: RetrySchedule?
    public var maxRetries: Int?
    package var deadLetter: DeadLetterRule?
    /// Whether each such failure is shown as an alarm.
    public var alert: Bool?

    public init() {}

    /// The maximum retries that an entry may set.
    public static let retriesMax = 100
    /// The longest delay that an entry may set: one day.
    public static let waitMsMax = 86_400_000

    /// The entry's errors, if any. `index` is its position in the list, from 0.
    public func faults(index: Int) -> [ConfigurationError] {
        var faults: [ConfigurationError] = []
        func refuse(_ key: String, _ found: String, _ accepted: String) {
            faults.append(
                ConfigurationError(
                    key: "policy.overrides[\(index)]" + (key.isEmpty ? "" : "." + key), fault: .notAccepted,
                    found: found, accepted: accepted))
        }
        if let kind, let reason = Self.refusal(kind) { refuse("kind", kind.rawValue, reason) }
        if let domain, !Self.isDomain(domain) {
            refuse(
                "domain", domain,
                "a lowercase host name, such as example.org (also matches its subdomains)")
        }
        if let maxRetries, !(0...Self.retriesMax).contains(maxRetries) {
            refuse("max_retries", String(maxRetries), "0 to \(Self.retriesMax)")
        }
        if isRetryable == false, let maxRetries, maxRetries > 0 {
            refuse("max_retries", String(maxRetries), "only 0 when retryable = false")
        }
        if let fault = backoff.flatMap(Self.fault) { refuse("backoff", fault.found, fault.accepted) }
        if !setsAnything {
            refuse("", "nothing set", "at least one of retryable, backoff, max_retries, dlq, alert")
        }
        return faults
    }

    /// All errors in a list of entries.
    public static func faults(_ overrides: [PolicyOverride]) -> [ConfigurationError] {
        overrides.enumerated().flatMap { $1.faults(index: $0) }
    }

    /// Whether the failure meets all conditions. Host names must already be in lower case.
    func matches(_ failure: FailureFacts) -> Bool {
        if let kind, kind != failure.kind { return false }
        if let phase, phase != failure.phase { return false }
        if let eventType, eventType != failure.eventType { return false }
        guard let domain else { return true }
        return failure.host == domain || failure.host.hasSuffix("." + domain)
    }

    private var setsAnything: Bool {
        isRetryable != nil || backoff != nil || maxRetries != nil || deadLetter != nil || alert != nil
    }

    /// Why `kind` cannot be overridden, or nil if it can.
    private static func refusal(_ kind: ErrorKind) -> String? {
        switch ErrorPolicyRow.standard(kind).ending {
        case .item, .deadLetter: nil
        case .skip: "an error kind; this is a skip reason, configured in its own section"
        case .waits: "an error kind that uses retries; on this one the crawl waits instead"
        }
    }

    private static func isDomain(_ text: String) -> Bool {
        let labels = text.split(separator: ".", omittingEmptySubsequences: false)
        return text.utf8.count <= 253
            && labels.allSatisfy { label in
                (1...63).contains(label.utf8.count) && !label.hasPrefix("-") && !label.hasSuffix("-")
                    && label.utf8.allSatisfy { byte in
                        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
                            || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                            || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
                    }
            }
    }

    private static func fault(_ backoff: RetrySchedule) -> (found: String, accepted: String)? {
        let (baseMs, maxMs): (Int, Int)
        switch backoff {
        case .none: return nil
        case .linear(let stepMs, let most): (baseMs, maxMs) = (stepMs, most)
        case .exponential(let base, let most), .fullJitter(let base, let most): (baseMs, maxMs) = (base, most)
        }
        if !(1...Self.waitMsMax).contains(baseMs) {
            return ("base_ms \(baseMs)", "1 to \(Self.waitMsMax)")
        }
        if !(baseMs...Self.waitMsMax).contains(maxMs) {
            return ("max_ms \(maxMs)", "base_ms (\(baseMs)) to \(Self.waitMsMax)")
        }
        return nil
    }
}
