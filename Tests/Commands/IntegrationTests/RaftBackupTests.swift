import Foundation
import TestSupport
import Testing

@Suite("Backups of a cluster member", .sharesMachine)
struct RaftBackupTests {
    private let folder: TemporaryDirectory
    private let key: String
    /// A node needs a module. This one never runs.
    private let module = "\n" + NodeProcess.module("http://127.0.0.1:1/")

    init() throws {
        folder = try TemporaryDirectory(prefix: "mocra-raft-backup")
        key = try folder.write("key", "lab-key\n")
    }

    /// The configuration of a one-node cluster with its Raft directory outside its data directory.
    private func configuration(_ name: String) throws -> String {
        let raft = """
            [raft]
            addr = "127.0.0.1:\(try FreePort.next())"
            data_dir = "\(folder.file(name + "-raft"))"
            """
        return try folder.write(name + ".toml", NodeProcess.file(data: folder.file(name), raft + module))
    }

    private func directories(_ name: String) -> [String] {
        ["--data-dir", folder.file(name), "--raft-dir", folder.file(name + "-raft")]
    }

    @Test("a cluster member's backup records its log position, and needs recovery after a restore")
    func restoreAndRecover() async throws {
        let node = try await NodeProcess(configuration("old"), key: key)
        expectEnded(try await node.mocra("pause", "namespace"), ExitCode.done)
        let archive = folder.file("node.tar.zst")
        let snapshot = ["backup", "snapshot", "-o", archive] + directories("old")
        let early = try await Mocra.run(snapshot + ["--position", "1000000"])
        expectEnded(early, ExitCode.failed)
        #expect(
            early.standardError.contains("only up to") && !FileManager.default.fileExists(atPath: archive))
        let made = try await Mocra.run(snapshot)
        expectEnded(made, ExitCode.done)
        let position = try #require(made.standardError.firstMatch(of: /log position (\d+)/)).1

        let bundle = folder.file("diagnostics.tar.zst")
        expectEnded(
            try await node.mocra("diagnostics", "export", bundle, "--raft-dir", folder.file("old-raft")),
            ExitCode.done)
        let listed = try await run("/bin/sh", ["-c", "zstd -dcq \(bundle) | tar -tf -"]).standardOutput
        #expect(listed.contains("raft.json\n") && listed.contains("cluster.json\n"))
        try await node.stop()

        expectEnded(try await Mocra.run(["restore", archive] + directories("new")), ExitCode.done)
        #expect(try readText(folder.file("new-raft/backup.json")).contains("\"position\":\(position),"))
        let verified = try await Mocra.run(["verify", folder.file("new-raft")])
        expectEnded(verified, ExitCode.done)
        #expect(verified.standardOutput.contains("intact (Raft log position"))

        let file = try configuration("new")
        let refused = try await Mocra.run(["run", file], environment: NodeProcess.environment)
        #expect(refused.exitCode != 0 && refused.standardError.contains("mocra cluster recover --force"))
        expectEnded(
            try await Mocra.run(["cluster", "recover", "--force"] + directories("new")), ExitCode.done)
        let recovered = try await NodeProcess(file, key: key)
        #expect(try await recovered.mocra("status").standardOutput.contains("paused   namespace"))
        try await recovered.stop()
    }

    @Test("a backup includes the default Raft directory, and verify reports damage to it")
    func streamAndVerify() async throws {
        let (data, restored) = (folder.file("data"), folder.file("restored"))
        let raft = "[raft]\naddr = \"127.0.0.1:\(try FreePort.next())\""
        let node = try await NodeProcess(
            folder.write("a.toml", NodeProcess.file(data: data, raft + module)), key: key)
        let streamed = try await Mocra.run([
            "backup", "stream", "--data-dir", data, "--destination", folder.file("b"),
        ])
        #expect(streamed.standardError.contains("Raft log position"), "\(streamed.standardError)")
        try await node.stop()
        expectEnded(
            try await Mocra.run(["restore", folder.file("b"), "--data-dir", restored]), ExitCode.done)
        let intact = try await Mocra.run(["verify", restored, "--json"])
        expectEnded(intact, ExitCode.done)
        #expect(intact.standardOutput.contains("\"cluster_id\":"))

        let names = try FileManager.default.contentsOfDirectory(atPath: restored + "/raft/store")
        let log = try #require(names.filter { $0.hasSuffix(".log") }.max())
        var bytes = try readBytes(restored + "/raft/store/" + log)
        bytes[20] ^= 1
        try folder.write("restored/raft/store/" + log, bytes)
        let damaged = try await Mocra.run(["verify", restored])
        expectEnded(damaged, ExitCode.disk)
        #expect(damaged.standardOutput.contains("is damaged"))
    }
}
