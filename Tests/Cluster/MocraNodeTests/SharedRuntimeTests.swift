import Foundation
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine
@testable import MocraNode

@Suite("Runs on one runtime")
struct SharedRuntimeTests {
    @Test("a run whose slow fetches fill the connection pool does not block another run")
    func aRunWithSlowHostsLeavesRoomForAnother() async throws {
        let folder = try TemporaryDirectory()
        let slow = try ScriptedOrigin { request in
            guard request.target == "/" else { return Script([.pause(ms: 600_000)]) }
            return .html("<h1>Slow</h1>" + (1...20).map { "<a href=/\($0)>x</a>" }.joined())
        }
        let fast = try ScriptedOrigin(address: "127.0.0.2") { _ in .html("<h1>Fast</h1>") }
        let modules =
            TestNode.titles(slow.url()).replacing("titles", with: "slow")
            + TestNode.titles(fast.url())
        let node = try await TestNode(
            modules, in: folder,
            environment: [
                "MOCRA_DOWNLOAD_CONFIG__POOL_SIZE": "8", "MOCRA_POLITENESS__PER_HOST_CONCURRENCY": "8",
                "MOCRA_DOWNLOAD_CONFIG__FIRST_BYTE_TIMEOUT_MS": "600000",
                "MOCRA_DOWNLOAD_CONFIG__TIMEOUT": "600",
                "MOCRA_DOWNLOAD_CONFIG__MAX_BANDWIDTH": TestNode.uniqueBandwidth(),
            ])
        let held = try await node.dispatch("{\"module\": \"slow\"}")
        #expect(try await eventually { slow.requests.count == 9 })
        for _ in 0..<2 { #expect(try await node.items(node.crawl().id).count == 1) }
        #expect(slow.requests.count == 9)
        #expect(fast.counts.accepted == 1, "the second run reuses the first one's connection")
        #expect(try await node.ask("/runs/\(held)/cancel", method: "POST").status < 300)
        _ = try await node.run(held, reaches: .cancelled)
        try await node.stop()
    }

    @Test("thirty one-page runs on a node fetch the site's robots.txt only once")
    func onePageRunsFetchRobotsOnce() async throws {
        let origin = try ScriptedOrigin { request in
            .html(
                request.target == "/" ? "<h1>Page</h1><a href=/private>x</a>" : "User-agent: *\nDisallow: /p")
        }
        let node = try await TestNode(
            TestNode.titles(origin.url()), in: TemporaryDirectory(),
            environment: ["MOCRA_POLITENESS__ROBOTS": "obey"])
        var ids: [String] = []
        for _ in 0..<30 { ids.append(try await node.dispatch("{\"module\": \"titles\"}")) }
        for id in ids { _ = try await node.run(id, reaches: .completed) }
        try await node.stop()
        #expect(origin.requests.map(\.target) == ["/robots.txt"] + Array(repeating: "/", count: 30))
    }

    @Test("a node restores lost run directories and run.json files from its store at start-up")
    func filesLostInAPowerCutAreRewrittenFromTheStore() async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        var node = try await TestNode(TestNode.titles(origin.url()), in: folder)
        let runs = [try await node.crawl(), try await node.crawl()]
        try await node.stop()
        let files = NodeFiles(path: folder.file("data"))
        let before = try files.records()
        #expect(before.map(\.state) == [.completed, .completed])
        _ = try folder.write("data/runs/\(runs[0].id)/run.json", "")
        try FileManager.default.removeItem(atPath: files.directory(of: runs[1].id))

        node = try await TestNode(TestNode.titles(origin.url()), in: folder)
        #expect(try files.records() == before)
        for run in runs {
            let kept = try StoredRun(reading: files.directory(of: run.id))
            #expect(kept.ledger.done == 1)
            await kept.close()
        }
        try await node.stop()
        #expect(origin.requests.count == 2)
    }

    @Test("a resumed run whose items file was deleted fails, and other runs still work")
    func aRunWhoseItemsFileWasDeletedFailsAlone() async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1><a href=/next>x</a>") }
        var node = try await TestNode(
            TestNode.titles(origin.url()), in: folder, environment: ["MOCRA_POLITENESS__DELAY_MS": "600000"])
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        let items = folder.file("data/runs/\(id)/items.jsonl")
        #expect(try await eventually { (try? readText(items))?.contains("Page") == true })
        try await node.stop()
        try FileManager.default.removeItem(atPath: items)

        node = try await TestNode(TestNode.titles(origin.url()), in: folder)
        let failed = try await node.run(id, reaches: .failed)
        #expect(failed.reason?.contains("no longer contains") == true)
        #expect(try await node.items(node.crawl().id).count == 2)
        try await node.stop()
    }

    @Test("a backup fails if a run links to a shared store that is missing", arguments: [false, true])
    func aBackupRefusesALinkToAMissingStore(isOfOneRun: Bool) async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let node = try await TestNode(TestNode.titles(origin.url()), in: folder)
        let run = try await node.crawl()
        try await node.stop()
        try FileManager.default.removeItem(atPath: folder.file("data/shared/store"))
        let snapshot = try DirectorySnapshot(folder.file(isOfOneRun ? "data/runs/\(run.id)" : "data"))
        let error = #expect(throws: StoreError.self) {
            try BackupFolder.write(snapshot, in: folder.file("b"), at: .now()) { _ in }
        }
        #expect(error?.description.contains("the shared store that it links to is missing") == true)
    }

    @Test("a backup of one run includes only that run's rows from the node's shared store")
    func aBackupOfOneRunHasItsRows() async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<h1>Page</h1>") }
        let node = try await TestNode(TestNode.titles(origin.url()), in: folder)
        let (run, _) = (try await node.crawl(), try await node.crawl())
        let snapshot = try DirectorySnapshot(folder.file("data/runs/\(run.id)"))
        _ = try BackupFolder.write(snapshot, in: folder.file("b"), at: .now()) { _ in }
        try await node.stop()
        _ = try BackupFolder.restore(folder.file("b"), to: folder.file("one"))
        let report = try StoredRun.verify(folder.file("one"))
        #expect(report.isWhole && report.tables[.log]?.rows == 1)
        #expect(try readText(folder.file("one/run.json")).contains(run.id))
        #expect(try readText(folder.file("one/items.jsonl")).contains("Page"))
    }
}
