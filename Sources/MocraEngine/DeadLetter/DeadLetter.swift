// A failure for good, as the engine handles it: who, what, why, and everything it takes to do it again.
// Must not know where it is kept.

package import MocraFastPath

/// One dead letter.
package struct DeadLetter: Sendable, Hashable {
    /// To whom it belongs: its `id` is the letter's, its payload stays empty here.
    package var carrier: Envelope
    /// What happened, with the envelope that failed inside.
    package var message: DeadLetterMessage

    /// - Precondition: the carrier is one of a dead letter.
    package init(carrier: Envelope, message: DeadLetterMessage) {
        precondition(carrier.kind == .deadLetter, "the envelope's kind must be deadLetter")
        self.carrier = carrier
        self.carrier.payload = .inline([])
        self.message = message
    }

    /// Its identity, and the time it was made at.
    package var id: UUIDv7 { carrier.id }
    /// The last error's name in the list of error kinds. A text, since letters of newer versions may be
    /// imported.
    package var kind: String { message.error }

    /// The host of what failed; "" where nothing was fetched.
    package var host: String {
        guard !message.url.isEmpty else { return "" }
        // A letter that came in by an import may name anything; it then has no host.
        return (try? WebURL(message.url)).map { String($0.host) } ?? ""
    }
}

extension DeadLetter {
    /// Which letters are meant. What is nil means all.
    package struct Filter: Sendable, Equatable {
        package var kind: String?
        package var module: String?
        package var host: String?
        package var run: UUIDv7?
        /// Made at this time or later. Units: milliseconds since 1970.
        package var sinceMs: UInt64?
        /// Made before this time. Units: milliseconds since 1970.
        package var untilMs: UInt64?
        /// Older than this one.
        package var before: UUIDv7?
        /// At most so many, the newest.
        package var limit: Int?

        package init() {}

        func matches(kind: String, host: String, _ carrier: Envelope) -> Bool {
            (self.kind ?? kind) == kind && (self.host ?? host) == host
                && (module ?? carrier.module) == carrier.module && (run == nil || run == carrier.run)
        }
    }
}
