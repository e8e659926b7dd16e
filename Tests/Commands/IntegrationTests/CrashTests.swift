// Tests that a persistent crawl finds exactly the reachable pages, however often it is killed.
import Foundation
import TestSupport
import Testing

@Suite("A crawl that is killed", .serialized, .needsMachineAlone)
struct CrashTests {
    private static let environment = ProcessInfo.processInfo.environment
    /// The defaults give a short test. `make test-full` and `make soak` raise them.
    private static let pages = environment["MOCRA_CRASH_PAGES"].flatMap { Int($0) } ?? 2_000
    private static let kills = environment["MOCRA_CRASH_KILLS"].flatMap { Int($0) } ?? 3
    private static let seed = environment["MOCRA_CRASH_SEED"].flatMap { UInt64($0) } ?? 511_317
    private static let isLong = environment["MOCRA_CRASH_KILLS"] != nil

    @Test("a crawl killed at random loses and duplicates nothing, and keeps each host's delay")
    func killed() async throws {
        let plan = CrashPlan(
            pages: Self.pages, kills: Self.kills, seed: Self.seed, delayMs: 5, tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test("a killed crawl still finds every page when the end of its write-ahead log is cut off")
    func torn() async throws {
        let plan = CrashPlan(
            pages: Self.pages / 4, kills: Self.kills, seed: Self.seed, delayMs: 5, cutsLogs: true,
            tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test(
        "a killed crawl leaves compressed JSON Lines, CSV and WARC files intact",
        .enabled(if: isLong, "runs in make test-full PART=crash"))
    func allOutputs() async throws {
        let plan = CrashPlan(
            pages: Self.pages / 8, kills: Self.kills, seed: Self.seed, delayMs: 5, hasAllOutputs: true,
            tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    @Test(
        "a killed crawl finds every page even if its disk fills between kills",
        .enabled(if: SmallDisk.isPossible, "mounting takes root and unshare(1)"))
    func full() async throws {
        // Each process fetches about 50 pages with the remaining space, so a smaller crawl would complete
        // long before its last kill.
        let plan = CrashPlan(
            pages: max(Self.pages / 4, 40 * Self.kills), kills: Self.kills, seed: Self.seed, delayMs: 5,
            fillsDisk: true, tells: Self.kills > 10)
        try await CrashHarness(plan).run()
    }

    /// The delay is longer than a restart, so one process's last request must delay the next one's first.
    @Test(
        "a killed crawl keeps a long politeness delay across restarts",
        .enabled(if: isLong, "runs in make test-full PART=crash"))
    func longDelay() async throws {
        let plan = CrashPlan(hosts: 5, pages: 30, kills: Self.kills, seed: Self.seed, delayMs: 400)
        try await CrashHarness(plan).run()
    }
}
