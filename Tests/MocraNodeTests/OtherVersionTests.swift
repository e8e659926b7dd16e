// What another version of mocra has left is refused, and stays as it is for that version.
import Foundation
import TestSupport
import Testing

@testable import MocraEngine
@testable import MocraNode

@Suite("Data of another version")
struct OtherVersionTests {
    @Test("is neither restored nor run")
    func refused() async throws {
        let folder = try TemporaryDirectory()
        let origin = try ScriptedOrigin { _ in .html("<a href=/next></a>") }
        let node = try await TestNode(
            TestNode.titles(origin.url()), in: folder, environment: ["MOCRA_POLITENESS__DELAY_MS": "600000"])
        let id = try await node.dispatch("{\"module\": \"titles\"}")
        #expect(try await eventually { origin.requests.count == 1 })
        try await node.stop()

        let (path, known) = (folder.file("data/runs/\(id)/store"), StoreFormat.current)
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
}
