/// Decides whether an idle loop spins briefly on its mailbox before it sleeps.
///
/// When loops pass work to each other, spinning saves the sender a wake-up system call and the receiver its
/// wake-up latency. Each of those costs more than running a batch of work. A miss (a spin that finds no mail)
/// costs more than a hit saves, so misses cause exponential backoff, and a loop that waits only for sockets
/// pays almost nothing.
package struct MailboxSpin {
    /// The longest spin, roughly the cost of a wake-up to both threads.
    package static let nanosecondsMax: UInt64 = 20_000
    /// The maximum exponent of the backoff.
    package static let pausesMax = 8
    /// The number of hits that pay for one miss.
    package static let worth = 4
    /// The maximum credit, in hits. Reaching it resets the backoff.
    package static let creditMax = 16

    /// Whether to spin before the next wait.
    package private(set) var isDue = false
    private var credit = 0
    private var pauses = 0
    private var skips = 0

    package init() {}

    /// Records whether mail ended a wait.
    package mutating func woke(byMail: Bool) {
        if !byMail {
            isDue = false
        } else if skips > 0 {
            skips -= 1
        } else {
            isDue = true
        }
    }

    /// Records whether a spin found mail.
    package mutating func ended(found: Bool) {
        if found {
            credit = min(credit + 1, Self.creditMax)
            if credit == Self.creditMax { pauses = 0 }
            return
        }
        credit -= Self.worth
        guard credit < 0 else { return }
        credit = 0
        isDue = false
        pauses = min(pauses + 1, Self.pausesMax)
        skips = 1 << pauses
    }
}
