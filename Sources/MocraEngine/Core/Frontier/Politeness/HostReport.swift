import MocraFastPath

/// What one finished fetch shows about its host's health. `HostPoliteness` acts on it.
struct HostReport: Sendable, Equatable {
    enum Sign: Sendable, Equatable {
        /// The host responded, with this time to first byte if that was measured. Units: milliseconds.
        case answered(afterMs: Double?)
        /// It returned 429 or 503, or the transfer was aborted as too slow.
        case overloaded(FetchFailure)
        /// The fetch timed out.
        case timedOut(FetchFailure)
        /// The connection or the DNS lookup failed with a transient error.
        case unreachable(FetchFailure)
        /// The connection was reset. That may concern only one page, so the host gets no backoff.
        case reset(FetchFailure)
        /// The fetch failed for a reason that may not be the host's fault.
        case unclear
    }

    var sign: Sign
    var at: LoopInstant
    /// Bytes received: headers and encoded body.
    var bytes: Int

    init(_ sign: Sign, at now: LoopInstant, bytes: Int = 0) {
        self.sign = sign
        at = now
        self.bytes = bytes
    }

    /// Whether the host timed out or was unreachable.
    var isHostAway: Bool {
        switch sign {
        case .timedOut, .unreachable: true
        case .answered, .overloaded, .reset, .unclear: false
        }
    }

    /// Nil unless the host is to blame for one.
    var failure: FetchFailure? {
        switch sign {
        case .overloaded(let failure), .timedOut(let failure), .unreachable(let failure), .reset(let failure):
            failure
        case .answered, .unclear: nil
        }
    }

    /// The report for a response.
    init(_ download: borrowing Download, at now: LoopInstant) {
        let timing = download.timing
        self.init(
            status: download.status, afterMs: timing.totalUs > 0 ? Double(timing.firstByteUs) / 1_000 : nil,
            at: now,
            bytes: download.wireBytes)
    }

    init(status: Int, afterMs latencyMs: Double?, at now: LoopInstant, bytes: Int = 0) {
        let sign: Sign =
            status == 429 || status == 503
            ? .overloaded(FetchFailure(status: status)) : .answered(afterMs: latencyMs)
        self.init(sign, at: now, bytes: bytes)
    }

    /// The report for a fetch without a response.
    init(_ failure: FetchFailure, at now: LoopInstant) {
        switch failure.kind {
        case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal:
            self.init(.timedOut(failure), at: now)
        // A permanent error, such as a nonexistent name, fails at once and needs no backoff.
        case .connect where failure.isRetryable, .dns where failure.isRetryable:
            self.init(.unreachable(failure), at: now)
        case .reset:
            self.init(.reset(failure), at: now)
        case .slow:
            self.init(.overloaded(failure), at: now)
        default:
            self.init(.unclear, at: now)
        }
    }
}

extension FetchFailure {
    /// The failure that a 429 or a server error stands for.
    package init(status: Int) {
        self.init(
            kind: ErrorKind(status: status) ?? .http5xx, message: "the server returned status \(status)",
            isRetryable: true)
    }
}
