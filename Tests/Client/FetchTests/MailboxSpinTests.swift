// A loop spins on its mailbox before it sleeps, but backs off when spins rarely find mail.
import MocraFastPath
import Testing

@Suite struct MailboxSpinTests {
    @Test("an I/O loop woken only by sockets never busy-polls for messages from other threads")
    func aLoopThatWaitsForItsSocketsNeverLooks() {
        var lookout = MailboxSpin()
        #expect(!lookout.isDue)
        for _ in 0..<10 { lookout.woke(byMail: false) }
        #expect(!lookout.isDue)
    }

    @Test("an I/O loop woken by another thread's message busy-polls for more until a socket wakes it")
    func mailThatWokeTheLoopIsLookedForUntilSomethingElseWakesIt() {
        var lookout = MailboxSpin()
        lookout.woke(byMail: true)
        for _ in 0..<100 {
            #expect(lookout.isDue)
            lookout.ended(found: true)
        }
        lookout.woke(byMail: false)
        #expect(!lookout.isDue)
        lookout.woke(byMail: true)
        #expect(lookout.isDue)
    }

    @Test("an I/O loop's busy-polling for messages backs off exponentially while it finds none")
    func looksInVainBecomeRare() {
        var lookout = MailboxSpin()
        var looks: [Int] = []
        for wait in 0..<2_000 {
            lookout.woke(byMail: true)
            guard lookout.isDue else { continue }
            looks.append(wait)
            lookout.ended(found: false)
        }
        // The pause between spins doubles, up to its limit.
        let pauses = zip(looks.dropFirst(), looks).map { $0 - $1 - 1 }
        #expect(pauses == [2, 4, 8, 16, 32, 64, 128, 256, 256, 256, 256, 256, 256])
        // Many successful spins reset the backoff.
        while !lookout.isDue { lookout.woke(byMail: true) }
        for _ in 0..<MailboxSpin.creditMax { lookout.ended(found: true) }
        var more = 0
        while lookout.isDue {
            more += 1
            lookout.ended(found: false)
        }
        #expect(more == MailboxSpin.creditMax / MailboxSpin.worth + 1)
        lookout.woke(byMail: true)
        lookout.woke(byMail: true)
        #expect(!lookout.isDue)
        lookout.woke(byMail: true)
        #expect(lookout.isDue)
    }

    /// A 50% hit rate is not worth spinning for. A task that fetches sequentially causes it: the task
    /// releases a response, sends its next request at once, and is then silent.
    @Test("an I/O loop's busy-polling for messages backs off if only half of the polls find one")
    func looksThatPayOnlyNowAndThenBecomeRareAsWell() {
        var lookout = MailboxSpin()
        var inVain = 0
        for _ in 0..<10_000 {
            lookout.woke(byMail: true)
            if lookout.isDue { lookout.ended(found: true) }
            if lookout.isDue {
                lookout.ended(found: false)
                inVain += 1
            }
            lookout.woke(byMail: false)
        }
        #expect(inVain < 60, "\(inVain)")
    }
}
