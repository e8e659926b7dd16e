// The promise of the durable crawl, tried: killed at any moment, again and again, it comes to the truth.
import Foundation
import TestSupport
import Testing

@Suite("A crawl that is killed", .serialized, .needsMachineAlone)
struct CrashTests {
    private static let environment = ProcessInfo.processInfo.environment
    /// The defaults are the short test; `make test-full` and `make soak` raise them.
    private static let pages = environment["MOCRA_CRASH_PAGES"].flatMap { Int($0) } ?? 2_000
    private static let kills = environment["MOCRA_CRASH_KILLS"].flatMap { Int($0) } ?? 3
    private static let seed = environment["MOCRA_CRASH_SEED"].flatMap { UInt64($0) } ?? 511_317
    private static let isLong = environment["MOCRA_CRASH_KILLS"] != nil

    @Test("at random moments loses nothing, doubles nothing and keeps each host's delay")
    func killed() async throws {
        let plan = CrashPlan(
            pages: Self.pages, kills: Self.kills, seed: Self.seed, delayMs: 5, tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test("and whose last writes are torn comes to the truth all the same")
    func torn() async throws {
        let plan = CrashPlan(
            pages: Self.pages / 4, kills: Self.kills, seed: Self.seed, delayMs: 5, cutsLogs: true,
            tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test(
        "leaves packed files, tables and archives whole as well",
        .enabled(if: isLong, "runs in make test-full PART=crash"))
    func allOutputs() async throws {
        let plan = CrashPlan(
            pages: Self.pages / 8, kills: Self.kills, seed: Self.seed, delayMs: 5, hasAllOutputs: true,
            tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test(
        "and whose disk runs full in between comes to the truth all the same",
        .enabled(if: SmallDisk.isPossible, "mounting takes root and unshare(1)"))
    func full() async throws {
        // A process goes on as far as the room that is left allows, some 50 pages: a smaller crawl would be
        // complete long before its last kill.
        let plan = CrashPlan(
            pages: max(Self.pages / 4, 40 * Self.kills), kills: Self.kills, seed: Self.seed, delayMs: 5,
            fillsDisk: true, tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    /// A delay that is longer than a start takes, so that what one process asked for counts for the next.
    @Test("keeps a long delay across its starts", .enabled(if: isLong, "runs in make test-full PART=crash"))
    func longDelay() async throws {
        let plan = CrashPlan(hosts: 5, pages: 30, kills: Self.kills, seed: Self.seed, delayMs: 400)
        try await CrashHarness(plan).run()
    }
}
