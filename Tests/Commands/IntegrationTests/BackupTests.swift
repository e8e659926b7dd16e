// Tests backing up and restoring crawls and running nodes.
import Foundation
import TestSupport
import Testing

@Suite("Backups", .sharesMachine)
struct BackupTests {
    private static func file(_ data: String, _ url: String) -> String {
        NodeProcess.file(
            data: data,
            """
            [[sinks]]
            type = "jsonl"
            path = "\(data)/items/{module}-{run}.jsonl"

            """ + NodeProcess.module(url))
    }

    /// A site with `count` linked pages.
    private static func site(_ count: Int) throws -> ScriptedOrigin {
        try ScriptedOrigin { request in
            let links = (1...count).map { "<a href=/\($0)>x</a>" }.joined()
            let page = Script.html("<h1>Page \(request.target)</h1>" + (request.target == "/" ? links : ""))
            return Script([.pause(ms: 3)] + page.steps)
        }
    }

    /// Writes incompressible data, which makes a backup large and slow.
    private func noise(_ megabytes: Int, to path: String) async throws {
        _ = try await shell("head -c \(megabytes)M /dev/urandom > \(path)", in: "/")
    }

    /// Runs a shell command in `folder`.
    private func shell(_ text: String, in folder: String) async throws -> String {
        let result = try await run("/bin/sh", ["-ec", "cd \(folder); \(text)"])
        try #require(result.exitCode == 0, "\(result.standardError)")
        return result.standardOutput
    }

    @Test("each backup of a running node can be restored, and its run then completes without loss")
    func live() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let origin = try Self.site(400)
        let key = try folder.write("key", "lab-key\n")
        let data = folder.file("data")
        try FileManager.default.createDirectory(atPath: data + "/items", withIntermediateDirectories: true)
        let node = try await NodeProcess(
            folder.write("mocra.toml", Self.file(data, origin.url())), key: key)
        // A large file beside the items slows the backup down.
        try await noise(16, to: data + "/items/a")
        let run = try await node.dispatch("titles")
        var backups: [String] = []
        for count in [20, 100, 250] {
            #expect(try await eventually { origin.requests.count > count })
            let archive = folder.file("node-\(count).tar.zst")
            expectEnded(
                try await Mocra.run(["backup", "snapshot", "--data-dir", data, "-o", archive]), ExitCode.done)
            let streamed = try await Mocra.run([
                "backup", "stream", "--data-dir", data, "--destination", folder.file("stream-\(count)"),
            ])
            expectEnded(streamed, ExitCode.done)
            backups += [archive, folder.file("stream-\(count)")]
        }
        #expect(try await node.completes(run), "a backup must not hold a node up")
        try await node.stop()

        // The first backup is restored to the original directory, and the others to new ones.
        try FileManager.default.removeItem(atPath: data)
        for (number, backup) in backups.enumerated() {
            let restored = number == 0 ? data : folder.file("restored-\(number)")
            expectEnded(try await Mocra.run(["restore", backup, "--data-dir", restored]), ExitCode.done)
            let verified = try await Mocra.run(["verify", restored])
            expectEnded(verified, ExitCode.done)
            #expect(verified.standardOutput.contains("intact (format"))
            let next = try await NodeProcess(
                folder.write("restored-\(number).toml", Self.file(restored, origin.url())), key: key)
            #expect(try await next.completes(run), "\(next.process.standardError)")
            let shown = try await next.mocra("runs", run).standardOutput
            #expect(shown.contains("discovered 401, done 401, queued 0"), "\(backup): \(shown)")
            let items = try readText(restored + "/items/titles-\(run).jsonl").split(separator: "\n")
            #expect(items.count == 401 && Set(items).count == 401, "\(backup): \(items.count)")
            try await next.stop()
        }
    }

    @Test("a restore refuses a damaged or malicious backup or an occupied directory, and leaves nothing")
    func refused() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let state = try await crawl(in: folder)
        let archive = folder.file("crawl.tar.zst")
        expectEnded(
            try await Mocra.run(["backup", "snapshot", "--data-dir", state, "-o", archive]), ExitCode.done)
        // Standard tools can also extract and verify the backup.
        _ = try await shell(
            "mkdir plain; cd plain; zstd -dcq ../crawl.tar.zst | tar -xf -; sha256sum -c --quiet SHA256SUMS",
            in: folder.path)

        let bytes = [UInt8](try Data(contentsOf: URL(fileURLWithPath: archive)))
        var flipped = bytes
        flipped[bytes.count / 2] ^= 1
        _ = try await shell(
            "echo x > x; tar --transform 's,^,../,' -P -cf - x | zstd -q > hostile.tar.zst", in: folder.path)

        for (name, content) in [("cut", Array(bytes.dropLast(bytes.count / 3))), ("flipped", flipped)] {
            try Data(content).write(to: URL(fileURLWithPath: folder.file("\(name).tar.zst")))
        }
        for name in ["cut", "flipped", "hostile"] {
            let result = try await Mocra.run([
                "restore", folder.file("\(name).tar.zst"), "--data-dir", folder.file("new"),
            ])
            expectEnded(result, ExitCode.disk)
            expectOneClearLine(result, mentions: ["backup"])
        }
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path)
        #expect(!names.contains { $0.hasPrefix("new") })
        // An existing directory, with the trailing slash that shell completion adds.
        _ = try await shell("mkdir new", in: folder.path)
        expectEnded(
            try await Mocra.run(["restore", archive, "--data-dir", folder.file("new/")]), ExitCode.done)
        #expect(
            try await shell("cd new; rm directory-id restored.json restored-crawl.json; ls", in: folder.path)
                == shell("cd plain; rm SHA256SUMS; ls", in: folder.path))
        let inside = try await Mocra.run([
            "backup", "stream", "--data-dir", state, "--destination", state + "/b",
        ])
        expectEnded(inside, ExitCode.wrongUse)
        expectOneClearLine(inside, mentions: ["inside the directory being backed up"])
        let occupied = try await Mocra.run(["restore", archive, "--data-dir", state])
        #expect(occupied.exitCode != 0)
        expectOneClearLine(occupied, mentions: ["it is not empty", "a new or empty directory"])
    }

    @Test(
        "a backup to a full disk fails clearly and leaves no files",
        .enabled(if: SmallDisk.isPossible, "mounting takes root and unshare(1)"))
    func full() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let state = try await crawl(in: folder)
        try await noise(4, to: state + "/noise")
        let disk = try await SmallDisk(megabytes: 2)
        for arguments in [
            ["snapshot", "-o", disk.path + "/a.tar.zst"], ["stream", "--destination", disk.path + "/b"],
        ] {
            let result = try await Mocra.run(["backup"] + arguments + ["--data-dir", state])
            expectEnded(result, ExitCode.disk)
            expectOneClearLine(result, mentions: ["full"])
        }
        let left = try FileManager.default.subpathsOfDirectory(atPath: disk.path)
        #expect(left.allSatisfy { $0 == "b" }, "\(left)")
    }

    /// Runs a small crawl to its end, and returns its state directory.
    private func crawl(in folder: TemporaryDirectory) async throws -> String {
        let origin = try Self.site(5)
        let state = folder.file("crawl")
        expectEnded(
            try await Mocra.run([
                "crawl", origin.url(), "--state", state, "--allow-private", "--delay", "0", "-o", "/dev/null",
            ]), ExitCode.done)
        return state
    }

    @Test("concurrent backups to one destination do not corrupt each other")
    func together() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let state = try await crawl(in: folder)
        try await noise(16, to: state + "/noise")
        let arguments = ["backup", "stream", "--data-dir", state, "--destination", folder.file("b")]
        async let first = Mocra.run(arguments)
        async let second = Mocra.run(arguments)
        let results = try await [first, second]
        #expect(results.contains { $0.exitCode == 0 })
        for result in results where result.exitCode != 0 {
            expectOneClearLine(result, mentions: [folder.file("b")])
        }
        _ = try await shell(
            "cd b; for one in 2*; do (cd $one; sha256sum -c --quiet SHA256SUMS); done", in: folder.path)
    }

    @Test("backups in one destination share unchanged files, and the oldest are deleted")
    func stream() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let state = try await crawl(in: folder)
        // The remains of a partly deleted backup.
        _ = try await shell("mkdir -p backups/20200101T000000Z/store", in: folder.path)
        // The resume flushes the write-ahead log into immutable table files.
        expectEnded(try await Mocra.run(["crawl", "--resume", state, "-o", "/dev/null"]), ExitCode.done)
        let process = try RunningProcess(
            try Mocra.binary(),
            [
                "backup", "stream", "--data-dir", state, "--destination", folder.file("backups"), "--every",
                "1s",
                "--keep", "2",
            ], input: .null, output: .captured)
        #expect(
            try await eventually {
                process.standardError.split(separator: "\n").count > 3
            }, "\(process.standardError)")
        process.kill(SIGTERM)
        #expect(try await process.ended(withinMs: 60_000) == .exited(ExitCode.interrupted))
        let backups = try FileManager.default.contentsOfDirectory(atPath: folder.file("backups")).sorted()
        #expect(backups.count == 2, "\(backups)")
        let shared = try await shell("find . -name '*.sst' -links 2 | wc -l", in: folder.file("backups"))
        let all = try await shell("find . -name '*.sst' | wc -l", in: folder.file("backups"))
        #expect(shared == all && all != "0\n", "\(shared) of \(all)")
    }

    @Test(
        "backups hard-link unchanged item files, and mocra verify finds damage to WARC and run files"
    )
    func nodeFiles() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-backup")
        let origin = try Self.site(3)
        let data = folder.file("data")
        let archive = "[[sinks]]\ntype = \"warc\"\npath = \"\(data)/pages/{run}.warc\"\n"
        let node = try await NodeProcess(
            folder.write("mocra.toml", Self.file(data, origin.url()) + "\n" + archive),
            key: folder.write("key", "# The lab's.\nlab-key\n"))
        #expect(try await node.completes(node.dispatch("titles")))
        expectEnded(try await node.mocra("dlq", "export"), ExitCode.wrongUse)
        try await node.stop()

        let stream = ["backup", "stream", "--data-dir", data, "--destination", folder.file("b")]
        _ = try await shell("touch -d yesterday items/*", in: data)
        expectEnded(try await Mocra.run(stream), ExitCode.done)
        _ = try await shell("mv b/2* b/20200101T000000Z", in: folder.path)
        expectEnded(try await Mocra.run(stream), ExitCode.done)
        #expect(try await shell("stat -c %h b/*/items/*", in: folder.path) == "2\n2\n")

        expectEnded(try await Mocra.run(["verify", data]), ExitCode.done)
        _ = try await shell("head -c -20 pages/*.warc > ../cut.warc", in: data)
        let cut = try await Mocra.run(["verify", "--json", folder.file("cut.warc")])
        expectEnded(cut, ExitCode.disk)
        #expect(cut.standardOutput.contains("\"whole\":false"))
        _ = try await shell(
            "sed -i 's,>Page /2,>Qage /2,' pages/*.warc; sed -i 's/{/z/' runs/*/run.json", in: data)
        let verified = try await Mocra.run(["verify", data])
        expectEnded(verified, ExitCode.disk)
        for words in ["fails its digest check", "run.json is damaged"] {
            #expect(verified.standardOutput.contains(words), "\(verified.standardOutput)")
        }
    }
}
