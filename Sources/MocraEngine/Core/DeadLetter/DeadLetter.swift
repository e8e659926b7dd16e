package import MocraFastPath

/// A request or step input that has failed permanently, with its error and all that is needed to retry it.
package struct DeadLetter: Sendable, Hashable {
    /// The outer envelope, with the dead letter's id, run, module and step. Its payload is empty here.
    package var carrier: Envelope
    /// The details of the failure, which contain the envelope of the failed work.
    package var message: DeadLetterMessage

    /// - Precondition: `carrier.kind` is `.deadLetter`.
    package init(carrier: Envelope, message: DeadLetterMessage) {
        precondition(carrier.kind == .deadLetter, "the envelope's kind must be deadLetter")
        self.carrier = carrier
        self.carrier.payload = .inline([])
        self.message = message
    }

    /// Its id, which includes its creation time.
    package var id: UUIDv7 { carrier.id }
    /// The name of the last error's `ErrorKind`. A string, because an import may bring a newer version's.
    package var kind: String { message.error }

    /// The host of the failed request; empty for a step input.
    package var host: String {
        guard !message.url.isEmpty else { return "" }
        // An imported dead letter may have an invalid URL.
        return (try? WebURL(message.url)).map { String($0.host) } ?? ""
    }
}

extension DeadLetter {
    /// Selects dead letters. A nil property matches all.
    package struct Filter: Sendable, Equatable {
        package var kind: String?
        package var module: String?
        package var host: String?
        package var run: UUIDv7?
        /// Created at or after this time. Units: milliseconds since 1970.
        package var sinceMs: UInt64?
        /// Created before this time. Units: milliseconds since 1970.
        package var untilMs: UInt64?
        /// Older than the dead letter with this id.
        package var before: UUIDv7?
        /// Only the newest N matches.
        package var limit: Int?

        package init() {}

        func matches(kind: String, host: String, _ carrier: Envelope) -> Bool {
            (self.kind ?? kind) == kind && (self.host ?? host) == host
                && (module ?? carrier.module) == carrier.module && (run == nil || run == carrier.run)
        }
    }
}
