import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Address breaker")
struct AddressBreakerTests {
    private func at(_ seconds: Int) -> LoopInstant {
        LoopInstant(nanoseconds: 0).advanced(byMs: seconds * 1_000)
    }

    /// A breaker that has seen a connection time out every five seconds, on each of `hosts` hosts in turn.
    private func breaker(hosts: Int, until end: Int) -> AddressBreakerMachine {
        var breaker = AddressBreakerMachine()
        for time in stride(from: 5, through: end, by: 5) {
            breaker.failed(host: time / 5 % hosts, startedAt: at(time - 5), at: at(time))
        }
        return breaker
    }

    @Test(arguments: [(3, 30, true), (3, 25, false), (2, 300, false)])
    func `an IP address's circuit breaker opens after three of its hosts fail for 30 s`(
        hosts: Int, seconds: Int, isOpen: Bool
    ) {
        var breaker = breaker(hosts: hosts, until: seconds)
        #expect(breaker.refuses(at: at(seconds)) == isOpen)
    }

    @Test func `an IP address's open circuit breaker allows a probe every 10 s, and forgets old failures`() {
        var breaker = breaker(hosts: 3, until: 30)
        #expect(
            [39, 40, 40, 49, 50, 90, 90].map { breaker.refuses(at: at($0)) } == [
                true, false, true, true, false, false, false,
            ])
        breaker.failed(host: 7, startedAt: at(90), at: at(95))
        #expect(breaker.refuses(at: at(95)) == false)
    }
}
