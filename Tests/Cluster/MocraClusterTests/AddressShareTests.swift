import MocraFastPath
import Testing

@testable import MocraCluster
@testable import MocraCore
@testable import MocraEngine

@Suite struct AddressShareTests {
    private func at(_ ms: Int) -> LoopInstant { LoopInstant(nanoseconds: 0).advanced(byMs: ms) }

    private func share(_ rank: Int, of count: Int) -> NodeShare { NodeShare(rank: rank, count: count) }

    private func address(_ number: Int) -> InternetAddress {
        InternetAddress("10.\(number >> 16).\(number >> 8 & 255).\(number & 255)")!
    }

    @Test("an IP address's limits are divided among the nodes that recently reported using it")
    func aDirectoryCountsTheNodesWithACurrentClaim() {
        var directory = AddressDirectoryMachine()
        func claim(_ member: UInt64, _ fingerprints: UInt64..., ms: Int) -> [NodeShare] {
            directory.record(AddressClaim(member: member, fingerprints: fingerprints), at: at(ms))
        }
        #expect(claim(2, 7, 8, ms: 0) == [.whole, .whole])
        #expect(claim(1, 7, 9, ms: 0) == [share(0, of: 2), .whole])
        #expect(claim(3, 7, ms: 0) == [share(2, of: 3)])
        #expect(claim(2, 7, 8, ms: 1_000) == [share(1, of: 3), .whole])
        // Node 1 drops its claim to address 7, and node 3 stops reporting.
        #expect(claim(1, 8, ms: 4_000) == [share(0, of: 2)])
        #expect(claim(2, 7, ms: 4_000) == [share(0, of: 2)])
        #expect(claim(2, 7, ms: 5_000) == [.whole])
    }

    @Test("an IP address's concurrency limit is divided among nodes, but not below the per-host limit")
    func theNodesTogetherKeepAnAddressesConcurrency() {
        func started(on count: Int, perHost: Int = 1) -> [Int] {
            let limits = AddressLimitMachine.Limits(concurrency: 8, delayMs: 0, hostConcurrency: perHost)
            return (0..<count).map { rank in
                var machine = AddressLimitMachine()
                machine.share = share(rank, of: count)
                return (0..<20).count { _ in machine.start(limits, at: at(0)) }
            }
        }
        #expect(started(on: 1) == [8] && started(on: 3) == [3, 3, 2])
        #expect(started(on: 10) == Array(repeating: 1, count: 10))
        #expect(started(on: 3, perHost: 4) == [4, 4, 4])
    }

    @Test("a waiting request's delay changes when its node's share of an IP address's limit changes")
    func aNewShareChangesTheDelayThatIsRunning() {
        let limits = AddressLimitMachine.Limits(concurrency: 8, delayMs: 100)
        var machine = AddressLimitMachine()
        let hasStarted = machine.start(limits, at: at(0))
        #expect(hasStarted)
        machine.enqueue(ticket: 1, limits)
        machine.share = share(1, of: 3)
        #expect(machine.next(at: at(100)) == .wait(until: at(300)))
        machine.share = .whole
        #expect(machine.next(at: at(100)) == .start(ticket: 1))
    }

    @Test("waiting requests start when their node's share of an IP address's concurrency limit grows")
    func waitingRequestsStartWhenANodesShareOfAnIPAddressLimitGrows() async throws {
        let (limiter, limits) = (AddressLimiter(), AddressLimitMachine.Limits(concurrency: 2, delayMs: 0))
        #expect(limiter.recentAddresses().isEmpty)
        let first = try #require(await limiter.acquire(address(1), limits, owner: nil))
        #expect(limiter.recentAddresses() == [address(1)])
        limiter.setShares([share(0, of: 2)], of: [address(1)])
        let refused = Task {
            unsafe withUnsafeCurrentTask { unsafe $0?.cancel() }
            return await limiter.acquire(address(1), limits, owner: nil)
        }
        #expect(await refused.value == nil)
        async let second = limiter.acquire(address(1), limits, owner: nil)
        limiter.setShares([.whole], of: [address(1)])
        try #require(await second).release()
        first.release()
    }

    /// The small share's delay is over an hour, so its timer cannot be what starts the request.
    @Test(
        "a request waiting for an IP address's delay starts sooner when its node's share grows",
        .timeLimit(.minutes(2)))
    func aLargerShareReplacesALaterTimer() async throws {
        let (limiter, limits) = (AddressLimiter(), AddressLimitMachine.Limits(concurrency: 2, delayMs: 500))
        #expect(limiter.recentAddresses().isEmpty)
        let first = try #require(await limiter.acquire(address(1), limits, owner: nil))
        limiter.setShares([share(0, of: 10_000)], of: [address(1)])
        first.release()
        let waiter = Task.immediate { await limiter.acquire(address(1), limits, owner: nil) }
        limiter.setShares([.whole], of: [address(1)])
        let second = await withTaskCancellationHandler {
            await waiter.value
        } onCancel: {
            waiter.cancel()
        }
        try #require(second).release()
    }

    @Test("a node's list of recently used IP addresses is bounded, and forgets unused ones")
    func theListOfRecentIPAddressesIsBoundedAndForgetsUnusedOnes() {
        var recent = RecentAddresses()
        for number in 0...RecentAddresses.countMax { _ = recent.use(address(number), at: at(0)) }
        #expect(recent.expire(at: at(9_999)) { _ in false }.count == RecentAddresses.countMax)
        let changes = [1, 1, 2].map { recent.setShare(share(1, of: 2), of: address($0)) }
        #expect(changes == [true, false, true])
        #expect(recent.use(address(1), at: at(9_999)) == share(1, of: 2))
        #expect(Set(recent.expire(at: at(10_000)) { $0 == address(3) }) == [address(1), address(3)])
        #expect(recent.use(address(2), at: at(10_000)) == .whole)
    }

    @Test func fingerprintsOfIPAddressesSpreadEvenlyOverShards() {
        let ipv6 = (0..<4_000).map { InternetAddress("2001:db8:\(String($0, radix: 16))::1")! }
        for addresses in [(0..<4_000).map(address), ipv6] {
            #expect(Set(addresses.map(\.fingerprint)).count == 4_000)
            let sizes = Dictionary(grouping: addresses) { $0.fingerprint % 8 }.values.map(\.count)
            #expect(sizes.count == 8 && sizes.allSatisfy { 400...600 ~= $0 }, "\(sizes)")
        }
    }

    @Test("decoding random bytes as a node's list of IP addresses in use fails or round-trips")
    func randomBytesAsAnAddressClaimAreRefusedOrRoundTrip() {
        var random = RandomSource(seed: 1)
        var decoded = (claims: 0, responses: 0)
        for _ in 0..<5_000 {
            let count = Int.random(in: 0...32, using: &random)
            let bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
            if let claim = AddressClaim(bytes) {
                #expect(claim.bytes == bytes)
                decoded.claims += 1
            }
            if let shares = AddressClaim(member: 1, fingerprints: [1, 2]).shares(in: bytes) {
                #expect(shares.count == 2 && AddressClaim.response(shares) == bytes)
                decoded.responses += 1
            }
        }
        #expect(decoded.claims > 0 && decoded.responses > 0)
    }
}
