// When a loop looks for mail before it sleeps: often where that pays, next to never where it does not.
import MocraFastPath
import Testing

@Suite struct MailboxSpinTests {
    @Test func aLoopThatWaitsForItsSocketsNeverLooks() {
        var lookout = MailboxSpin()
        #expect(!lookout.isDue)
        for _ in 0..<10 { lookout.woke(byMail: false) }
        #expect(!lookout.isDue)
    }

    @Test func mailThatWokeTheLoopIsLookedForUntilSomethingElseWakesIt() {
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

    @Test func looksInVainBecomeRare() {
        var lookout = MailboxSpin()
        var looks: [Int] = []
        for wait in 0..<2_000 {
            lookout.woke(byMail: true)
            guard lookout.isDue else { continue }
            looks.append(wait)
            lookout.ended(found: false)
        }
        // The pause doubles from one look to the next, up to its limit.
        let pauses = zip(looks.dropFirst(), looks).map { $0 - $1 - 1 }
        #expect(pauses == [2, 4, 8, 16, 32, 64, 128, 256, 256, 256, 256, 256, 256])
        // Many that find mail begin anew.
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

    /// Half of the looks in vain is more than they are worth: a task that fetches one page after the other
    /// gives its response back and asks for the next one right then, and next there is nothing for long.
    @Test func looksThatPayOnlyNowAndThenBecomeRareAsWell() {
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
