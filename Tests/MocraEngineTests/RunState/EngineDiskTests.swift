// Tests that a persistent run pauses when its disk fills, and continues once space is freed.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Engine: a disk that fills", .timeLimit(.minutes(10)))
struct EngineDiskTests {
    private static let pages = 200

    private func engine(_ directory: TemporaryDirectory, _ sink: KeepingSink) throws -> Engine {
        let engine = try Engine(
            configuration: quickConfiguration {
                $0.politeness.robots = .ignore
                $0.channel.backend = .rocksdb
                $0.node.dataDirectory = directory.file("not/there/yet")
                $0.store.diskReserveBytes = 1 << 20
            })
        try engine.register(SiteModule(starts: [try WebURL("http://a.test/")]))
        try engine.add(sink)
        return engine
    }

    private func web() -> FakeSite {
        let site = FakeSite(["http://a.test/": .page((0..<Self.pages).map { "/\($0)" })])
        for page in 0..<Self.pages {
            var answer = FakeAnswer.page()
            answer.delayMs = 20
            site.set("http://a.test/\(page)", answer)
        }
        return site
    }

    @Test(arguments: [1, 3])
    func `a run pauses on a full disk, and completes once space is freed`(lanes: Int) async throws {
        let directory = try TemporaryDirectory()
        let site = web()
        let sink = KeepingSink()
        let engine = try engine(directory, sink)
        let free = Locked<UInt64>(1 << 30)
        // After the first ten requests, the disk appears nearly full.
        let running = Task {
            try await engine.run(RunOptions(), downloader: FakeDownloader(site, lanes: lanes), store: nil) {
                #expect($0 == directory.path)
                if site.visits.count >= 10, free.value == 1 << 30 { free.set(5_000) }
                return free.value
            }
        }
        #expect(try await eventually { engine.pause != nil })
        // Fetches in flight finish, and no new ones start.
        #expect(try await eventually { await engine.progress().ledger.leased == 0 })
        let (visits, paused) = (site.visits.count, await engine.progress())
        #expect(visits < Self.pages && paused.ledger.queued > 0 && paused.ledger.done == visits)
        #expect(paused.pause?.freeBytes == 5_000 && paused.pause?.neededBytes == (1 << 20) / 8 * 9)
        #expect(ProgressLine.plain(paused, previous: nil).contains("paused: disk has 4.9 KiB free"))
        #expect(paused.notices.first?.kind == "disk_full")
        let looks = Locked(0)
        // This much free space is not enough to end the pause.
        free.set(1 << 20)
        #expect(
            try await eventually {
                looks.update { $0 += 1 }
                return looks.value > 100
            })
        #expect(site.visits.count == visits && engine.pause != nil)
        free.set(2 << 30)
        let summary = try await running.value
        #expect(summary.outcome == .completed && summary.progress.pause == nil)
        #expect(summary.ledger.done == Self.pages + 1 && summary.ledger.isBalanced)
        #expect(Set(sink.lines).count == Self.pages + 1 && sink.lines.count == Self.pages + 1)
        #expect(site.visits.count == Self.pages + 1)
        #expect(summary.notices.first?.message.contains("paused once") == true)
    }

    @Test func `a stop during a full-disk pause ends the run and keeps its queue`() async throws {
        let directory = try TemporaryDirectory()
        let (site, sink) = (web(), KeepingSink())
        let engine = try engine(directory, sink)
        let running = Task {
            try await engine.run(RunOptions(), downloader: FakeDownloader(site), store: nil) { _ in
                site.visits.count >= 10 ? 0 : 1 << 30
            }
        }
        #expect(try await eventually { engine.pause != nil })
        engine.stop()
        let summary = try await running.value
        #expect(summary.outcome == .stopped && summary.ledger.queued > 0 && summary.ledger.isBalanced)
    }

    @Test func `a run on a nearly full disk is refused before any request`() async throws {
        let directory = try TemporaryDirectory()
        let (site, sink) = (web(), KeepingSink())
        let engine = try engine(directory, sink)
        let error = await #expect(throws: EngineError.self) {
            try await engine.run(RunOptions(), downloader: FakeDownloader(site), store: nil) { _ in 5_000 }
        }
        #expect(
            error
                == .store(.nearlyFull(path: directory.path, freeBytes: 5_000, reserveBytes: 1 << 20)))
        #expect(error?.description.contains("store.disk_reserve") == true)
        #expect(site.visits.isEmpty)
    }
}
