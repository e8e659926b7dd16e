// Tests a node whose data comes from a backup or from a newer version.
import Foundation
import TestSupport
import Testing

@testable import MocraBackup
@testable import MocraCore
@testable import MocraEngine
@testable import MocraNode

@Suite("A restored node")
struct RestoredNodeTests {
    @Test("a node and a restore both refuse a newer store format, and change nothing")
    func refused() async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<a href=/next></a>") }
        let node = try await TestNode(
            TestNode.titles(origin.url()), in: folder, environment: ["MOCRA_POLITENESS__DELAY_MS": "600000"])
        _ = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { origin.requests.count == 1 })
        try await node.stop()

        let (path, known) = (folder.file("data/shared/store"), StoreFormat.current)
        let store = try RocksDBStore(path: path)
        var batch = StoreBatch()
        batch.put(.meta, StoreFormat.key, StoreFormat.value(of: known + 1))
        try store.write(batch, durably: true)
        store.close()

        _ = try BackupFolder.write(DirectorySnapshot(folder.file("data")), in: folder.file("b"), at: .now()) {
            _ in
        }
        #expect(throws: StoreError.format(path: "the backup", found: known + 1, known: known)) {
            try BackupFolder.restore(folder.file("b"), to: folder.file("new"))
        }
        #expect(!FileManager.default.fileExists(atPath: folder.file("new")))

        var layers = ConfigurationLayers()
        layers.read(file: node.file)
        let next = try NodeService(
            layers, modules: DeclaredModule.read(path: node.file).map { NodeModule($0) })
        next.stop()
        await #expect(throws: NodeError.store(.format(path: path, found: known + 1, known: known))) {
            try await next.run()
        }
        #expect(try NodeFiles(path: folder.file("data")).records().map(\.state) == [.queued])
    }

    @Test("a restored run never reuses an item ID for different content")
    func identities() async throws {
        let folder = try TemporaryDirectory()
        let answers = Locked(0)
        let origin = try ScriptedOrigin { _ in
            answers.update { $0 += 1 }
            return .html("<h1>Answer \(answers.value)</h1><a href=/next></a>")
        }
        let hook = try ScriptedOrigin { _ in .html("") }
        let text = "[[sinks]]\ntype = \"http\"\nurl = \"\(hook.url())\"\n" + TestNode.titles(origin.url())
        let first = try await TestNode(
            text, in: folder, environment: ["MOCRA_POLITENESS__DELAY_MS": "600000"])
        let id = try await first.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { answers.value == 1 })
        try await first.stop()
        let data = folder.file("data")
        _ = try BackupFolder.write(DirectorySnapshot(data), in: folder.file("b"), at: .now()) { _ in }
        for _ in 0..<2 {
            try FileManager.default.removeItem(atPath: data)
            _ = try BackupFolder.restore(folder.file("b"), to: data)
            let node = try await TestNode(text, in: folder)
            _ = try await node.run(id, reaches: .completed)
            try await node.stop()
        }
        let items = try hook.requests.filter { $0.method == "POST" }.map {
            try JSONDecoder().decode([String: String].self, from: Data($0.body))
        }
        #expect(Set(items.map { $0["title"] }).count == 3 && Set(items.map { $0["_mocra_id"] }).count == 3)
    }
}
