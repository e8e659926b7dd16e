import MocraFastPath
import Testing

@testable import MocraModel

struct LoginGrantTests {
    private let start = LoopInstant(nanoseconds: 1)
    private func session(_ id: Int) -> LoginGrantMachine.Session { .init(id: UInt64(id), headers: []) }

    @Test("one shard of a crawl logs in, and the others wait and reuse its session")
    func oneShardLogsInAndTheOthersWaitToReuseItsSession() {
        var grants = LoginGrantMachine(grantMs: 1_000)
        #expect(grants.requested(by: 1, expired: nil, at: start) == .signIn)
        #expect(grants.requested(by: 2, expired: nil, at: start) == .wait)
        grants.signedIn(session(7), at: start)
        #expect(grants.requested(by: 2, expired: nil, at: start) == .use(session(7)))

        #expect(grants.requested(by: 2, expired: 7, at: start) == .signIn)
        #expect(grants.requested(by: 1, expired: 7, at: start) == .wait)
        #expect(grants.requested(by: 3, expired: nil, at: start) == .wait)
        grants.signedIn(session(8), at: start)
        #expect(grants.requested(by: 1, expired: 7, at: start) == .use(session(8)))
    }

    @Test("while one shard is logging in, other shards wait until its turn to log in expires")
    func aGrantOutlivesItsEngineButNotItsTime() {
        var grants = LoginGrantMachine(grantMs: 1_000)
        #expect(grants.requested(by: 1, expired: nil, at: start) == .signIn)
        #expect(grants.requested(by: 1, expired: nil, at: start) == .signIn)
        #expect(grants.requested(by: 2, expired: nil, at: start.advanced(byMs: 999)) == .wait)
        #expect(grants.requested(by: 2, expired: nil, at: start.advanced(byMs: 1_000)) == .signIn)
    }

    @Test("the limit on logins per minute covers all shards together")
    func theLimitPerMinuteHoldsAcrossShards() {
        var grants = LoginGrantMachine(grantMs: 1_000)
        for shard in 0..<10 {
            #expect(grants.requested(by: shard, expired: UInt64(shard), at: start) == .signIn)
            grants.signedIn(session(shard + 1), at: start)
        }
        #expect(grants.requested(by: 10, expired: 10, at: start) == .use(session(10)))
        #expect(grants.requested(by: 10, expired: 10, at: start.advanced(byMs: 60_000)) == .signIn)
    }
}
