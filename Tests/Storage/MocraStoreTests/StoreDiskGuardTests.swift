// When intake pauses and resumes as the disk fills and empties.
import LayerTestSupport
import MocraStore
import TestSupport
import Testing

@Suite struct StoreDiskGuardTests {
    @Test("the disk space monitor pauses below the free-space reserve, and resumes with a margin above it")
    func pausesBelowTheReserveAndResumesWellAbove() {
        var machine = DiskGuardMachine(reserveBytes: 800)
        let steps: [(UInt64, DiskGuardMachine.Action?)] = [
            (.max, nil), (801, nil), (800, nil), (799, .pause(freeBytes: 799)), (0, nil), (800, nil),
            (899, nil), (900, .resume(freeBytes: 900)), (800, nil), (900, nil),
            (0, .pause(freeBytes: 0)), (.max, .resume(freeBytes: .max)),
        ]
        for (free, action) in steps {
            #expect(machine.measured(freeBytes: free) == action, "\(free)")
        }
        #expect(!machine.isPaused)
    }

    @Test(
        "the disk space monitor works with a zero, tiny or maximal free-space reserve",
        arguments: [0, 1, UInt64.max])
    func takesAnyReserve(reserve: UInt64) {
        var machine = DiskGuardMachine(reserveBytes: reserve)
        #expect(machine.resumeBytes >= reserve)
        #expect((machine.measured(freeBytes: 0) != nil) == (reserve > 0))
        _ = machine.measured(freeBytes: .max)
        #expect(!machine.isPaused)
    }

    /// Each action must also match its threshold.
    @Test(
        "with random free space, the disk space monitor alternates pause and resume at its thresholds",
        arguments: [1, 2, 3] as [UInt64])
    func actionsAlternate(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        var machine = DiskGuardMachine(reserveBytes: 1_000)
        var isPaused = false
        for _ in 0..<2_000 {
            let free = UInt64.random(in: 0...2_000, using: &random)
            switch machine.measured(freeBytes: free) {
            case .pause: #expect(!isPaused && free < 1_000, "seed \(seed)")
            case .resume: #expect(isPaused && free >= machine.resumeBytes, "seed \(seed)")
            case nil: #expect(isPaused ? free < machine.resumeBytes : free >= 1_000, "seed \(seed)")
            }
            isPaused = machine.isPaused
        }
    }

    @Test("the disk space monitor measures once per interval, and reports only changes")
    func looksOnceAnIntervalAndTellsOfChanges() {
        let free = Locked<UInt64?>(5_000)
        let looks = Locked(0)
        let actions = Locked<[DiskGuardMachine.Action]>([])
        let guarded = DiskGuard(path: "/somewhere", reserveBytes: 1_000, intervalMs: 1) { path in
            #expect(path == "/somewhere")
            looks.update { $0 += 1 }
            return free.value
        } onChange: { action in
            actions.update { $0.append(action) }
        }
        guarded.look(at: 10)
        free.set(1)
        guarded.look(at: 1_000_009)
        #expect(looks.value == 1 && !guarded.isPaused)
        guarded.look(at: 1_000_010)
        #expect(guarded.isPaused && actions.value == [.pause(freeBytes: 1)])
        // A failed measurement leaves the state unchanged.
        free.set(nil)
        guarded.look(at: 3_000_000)
        #expect(guarded.isPaused)
        free.set(5_000)
        guarded.look(at: 9_000_000)
        #expect(!guarded.isPaused && actions.value == [.pause(freeBytes: 1), .resume(freeBytes: 5_000)])
        #expect(looks.value == 4)
    }

    @Test("free space is positive for a real directory, and nil for a missing one")
    func asksTheSystem() throws {
        let directory = try TemporaryDirectory()
        #expect(try #require(DiskGuard.freeBytes(of: directory.path)) > 0)
        #expect(DiskGuard.freeBytes(of: directory.file("missing")) == nil)
    }

    @Test("the store writer checks free disk space after a write")
    func theWriterLooksAfterItsWrites() async throws {
        let looks = Locked(0)
        let guarded = DiskGuard(path: "/", reserveBytes: 1_000, intervalMs: 0) { _ in
            looks.update { $0 += 1 }
            return 1
        } onChange: { _ in
        }
        let writer = StoreWriter(MemoryStore(), syncMode: .fsync, diskGuard: guarded)
        try await writer.commit { (batch: inout StoreBatch) throws(StoreError) in batch.put(.log, [1], [1]) }
        await writer.stop()
        #expect(looks.value == 1 && guarded.isPaused)
    }
}
