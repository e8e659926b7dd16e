// What a fetch that is over tells about its host, beside what it means for its URL.
// Must not know what is made of it: that is HostPoliteness's.

import MocraFastPath

/// A host as the end of one fetch shows it.
struct HostReport: Sendable, Equatable {
    enum Sign: Sendable, Equatable {
        /// It answered, so long after the request; nil when that was not measured. Units: milliseconds.
        case answered(afterMs: Double?)
        /// It asked for less, by 429 or 503, or by being slow.
        case overloaded(FetchFailure)
        /// It let the time run out.
        case timedOut(FetchFailure)
        /// It could not be connected to, or its name not be looked up, for the time being.
        case unreachable(FetchFailure)
        /// The fetch ended for another reason, which may not be the host's.
        case unclear
    }

    var sign: Sign
    var at: LoopInstant
    /// Received with the answer, head and encoded body.
    var bytes: Int

    init(_ sign: Sign, at now: LoopInstant, bytes: Int = 0) {
        self.sign = sign
        at = now
        self.bytes = bytes
    }

    /// Whether it says that the host does not answer for the time being.
    var isHostAway: Bool {
        switch sign {
        case .timedOut, .unreachable: true
        case .answered, .overloaded, .unclear: false
        }
    }

    /// After an answer.
    init(_ download: borrowing Download, at now: LoopInstant) {
        let (status, timing) = (download.status, download.timing)
        let isMeasured = timing.totalUs > 0
        var sign = Sign.answered(afterMs: isMeasured ? Double(timing.firstByteUs) / 1_000 : nil)
        if status == 429 || status == 503 {
            sign = .overloaded(
                FetchFailure(
                    kind: status == 429 ? .http429 : .http503,
                    message: "the server returned status \(status)", isRetryable: true))
        }
        self.init(sign, at: now, bytes: download.wireBytes)
    }

    /// After a fetch without an answer.
    init(_ failure: FetchFailure, at now: LoopInstant) {
        switch failure.kind {
        case .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal:
            self.init(.timedOut(failure), at: now)
        // A name that does not exist fails at once, however often: no reason to wait.
        case .connect where failure.isRetryable, .dns where failure.isRetryable:
            self.init(.unreachable(failure), at: now)
        case .slow:
            self.init(.overloaded(failure), at: now)
        default:
            self.init(.unclear, at: now)
        }
    }
}
