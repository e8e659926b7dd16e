// Tests killing, restarting and stopping `mocra run`, and the commands that call its API.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("mocra run", .sharesMachine)
struct NodeProcessTests {
    @Test("a node killed during a run resumes it, and no page is lost or duplicated")
    func killed() async throws {
        let gate = OriginGate(after: 250)
        let origin = try ScriptedOrigin { request in
            let links = (1...300).map { "<a href=/\($0)>x</a>" }.joined()
            let page = Script.html("<h1>Page \(request.target)</h1>" + (request.target == "/" ? links : ""))
            return gate.steps(for: request) + Script([.pause(ms: 3)] + page.steps)
        }
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let file = try folder.write(
            "mocra.toml",
            NodeProcess.file(
                data: folder.file("data"),
                """
                [[sinks]]
                type = "jsonl"
                path = "\(folder.path)/items/{module}-{run}.jsonl"

                """ + NodeProcess.module(origin.url())))
        let key = try folder.write("key", "lab-key\n")
        var node = try await NodeProcess(file, key: key)
        let run = try await node.dispatch("titles")
        for count in [40, 120] {
            #expect(try await eventually { origin.requests.count > count })
            node.process.kill(SIGKILL)
            _ = try await node.process.ended(withinMs: 60_000)
            node = try await NodeProcess(file, key: key)
        }
        gate.open()
        #expect(try await node.completes(run), "\(node.process.standardError)")
        let shown = try await node.mocra("runs", run)
        #expect(
            shown.standardOutput.contains("discovered 301, done 301, queued 0"), "\(shown.standardOutput)")
        let items = try readText(folder.file("items/titles-\(run).jsonl")).split(separator: "\n")
        #expect(items.count == 301 && Set(items).count == 301)

        expectEnded(try await node.mocra("pause"), ExitCode.done)
        #expect(try await node.mocra("status").standardOutput.contains("paused   node"))
        #expect(try await node.mocra("modules").standardOutput.contains("titles 1  paused"))
        expectEnded(try await node.mocra("resume"), ExitCode.done)
        #expect(try await node.mocra("top", "--once").standardOutput.contains("PAGES/S"))
        let facts = folder.file("facts.tar.zst")
        expectEnded(try await node.mocra("diagnostics", "export", facts, "--config", file), ExitCode.done)
        expectOneClearLine(try await node.mocra("diagnostics", "export", facts), mentions: ["already exists"])
        #expect(try await node.mocra("status").standardOutput.contains("state    ready, up\n"))
        let listed = try await TestSupport.run("/bin/sh", ["-c", "zstd -dcq \(facts) | tar -xOf - | cat"])
        for part in ["node.data_dir = ", "mocra_build_info", "\"titles\"", "the node lab is ready"] {
            #expect(listed.standardOutput.contains(part), "\(part)")
        }
        #expect(!listed.standardOutput.contains("lab-key"))
        let unknown = try await node.mocra("dispatch", "tiles")
        expectEnded(unknown, ExitCode.wrongUse)
        expectOneClearLine(unknown, mentions: ["tiles", "did you mean titles"])

        // A second node cannot use the same directory.
        let second = try await Mocra.run(["run", file], environment: NodeProcess.environment)
        #expect(second.exitCode != 0 && second.standardError.contains("in use by another mocra process"))
        node.process.kill(SIGTERM)
        #expect(try await node.process.ended(withinMs: 30_000) == .exited(ExitCode.interrupted))
    }

    @Test("a node killed during many small runs completes each accepted one, with every item once")
    func killedAmongRuns() async throws {
        let origin = try ScriptedOrigin { request in
            Script([.pause(ms: 30)] + Script.html("<h1>Page \(request.target)</h1><a href=/1>x</a>").steps)
        }
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let file = try folder.write(
            "mocra.toml", NodeProcess.file(data: folder.file("data"), NodeProcess.module(origin.url())))
        let key = try folder.write("key", "lab-key\n")
        var runs: [String] = []
        for _ in 0..<3 {
            let node = try await NodeProcess(file, key: key)
            try await withThrowingTaskGroup(of: String.self) { group in
                for _ in 0..<6 { group.addTask { try await node.dispatch("titles") } }
                for try await run in group { runs.append(run) }
            }
            node.process.kill(SIGKILL)
            _ = try await node.process.ended(withinMs: 60_000)
        }
        let node = try await NodeProcess(file, key: key)
        for run in runs {
            let directory = folder.file("data/runs/\(run)")
            #expect(
                try await eventually(withinMs: 60_000) {
                    try readText(directory + "/run.json").contains("\"completed\"")
                })
            let items = try readText(directory + "/items.jsonl").split(separator: "\n")
            #expect(items.count == 2 && Set(items).count == 2, "\(items)")
        }
        expectEnded(try await Mocra.run(["verify", folder.file("data")]), ExitCode.done)
        try await node.stop()
        let rebuilt = try await Mocra.run(["rebuild", "--state", folder.file("data/runs/\(runs[0])")])
        expectEnded(rebuilt, ExitCode.done)
        #expect(rebuilt.standardOutput.contains("after    discovered 2 = done 2"))
    }

    @Test("a node's dead letters can be listed, requeued and removed remotely")
    func letters() async throws {
        let isBroken = Locked(true)
        let origin = try ScriptedOrigin { request in
            let links = "<a href=/1>x</a><a href=/2>x</a><a href=/3>x</a>"
            return .html(
                request.target == "/" || !isBroken.value ? "<h1>Page</h1>\(links)" : "<p>Nothing here")
        }
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let file = try folder.write(
            "mocra.toml",
            NodeProcess.file(
                data: folder.file("data"),
                NodeProcess.givesUp + NodeProcess.module(origin.url(), isRequired: true)))
        let node = try await NodeProcess(file, key: folder.write("key", "lab-key\n"))
        let run = try await node.dispatch("titles")
        #expect(try await node.completes(run), "\(node.process.standardError)")
        let lines = try await node.mocra("dlq", "ls", "--kind", "parse").standardOutput.split(separator: "\n")
        try #require(lines.count == 3 && lines.allSatisfy { $0.contains(origin.url()) }, "\(lines)")
        let id = String(lines[0].prefix { $0 != " " })
        #expect(try await node.mocra("dlq", "show", id).standardOutput.contains(id))
        expectEnded(try await node.mocra("dlq", "rm", id), ExitCode.done)
        expectEnded(try await node.mocra("dlq", "rm", id), ExitCode.failed)

        isBroken.set(false)
        // A direct change to the directory is refused, because the node would not notice it.
        let direct = try await Mocra.run([
            "dlq", "requeue", "--all", "--state", folder.file("data/runs/\(run)"),
        ])
        expectEnded(direct, ExitCode.wrongUse)
        expectOneClearLine(direct, mentions: ["--api"])
        let requeued = try await node.mocra("dlq", "requeue", "--all")
        #expect(requeued.standardError.contains("2 requeued"), "\(requeued.standardError)")
        #expect(
            try await eventually {
                try await node.mocra("runs", run).standardOutput.contains("discovered 4, done 3, queued 0")
            })
        try await node.stop()
    }

    @Test("SIGHUP reloads a node's configuration, and an invalid file changes nothing")
    func reload() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        func file(_ more: String) -> String {
            NodeProcess.file(
                data: folder.file("data"), api: "api_key_file = \"\(folder.file("keys"))\"\n" + more,
                NodeProcess.module("http://127.0.0.1:1/"))
        }
        let (old, new) = (try folder.write("keys", "old-key\n"), try folder.write("new", "new-key\n"))
        let path = try folder.write("mocra.toml", file(""))
        let node = try await NodeProcess(path, key: old)
        expectEnded(try await node.mocra("status"), ExitCode.done)
        let (process, changed) = (node.process, NodeProcess(process: node.process, api: node.api, key: new))

        _ = try folder.write("keys", "new-key\n")
        _ = try folder.write("mocra.toml", file("rate_limit = 7\nbind = \"127.0.0.2\""))
        process.kill(SIGHUP)
        let words = "applied: api.rate_limit, the API's keys; restart required: api.bind"
        #expect(try await eventually { process.standardError.contains(words) }, "\(process.standardError)")
        expectEnded(try await changed.mocra("status"), ExitCode.done)

        _ = try folder.write("mocra.toml", file("rate_limit = 0"))
        process.kill(SIGHUP)
        #expect(try await eventually { process.standardError.contains("api.rate_limit: found 0") })
        expectEnded(try await changed.mocra("dispatch", "titles"), ExitCode.done)
        try await changed.stop()
    }

    @Test("a node notifies systemd when it is ready and when it stops")
    func notifying() async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let file = try folder.write(
            "mocra.toml",
            NodeProcess.file(data: folder.file("data"), NodeProcess.module("http://127.0.0.1:1/")))
        let place = folder.file("notify")
        let listener = try RunningProcess(
            "/usr/bin/python3",
            [
                "-uc",
                """
                import socket, sys
                listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
                listener.bind(sys.argv[1])
                print("listens")
                while True:
                    print(listener.recv(100).decode())
                """, place,
            ])
        #expect(try await eventually { listener.standardOutput == "listens\n" })
        let node = try await NodeProcess(
            file, key: folder.write("key", "lab-key\n"), environment: ["NOTIFY_SOCKET": place])
        #expect(try await eventually { listener.standardOutput == "listens\nREADY=1\n" })
        try await node.stop()
        #expect(try await eventually { listener.standardOutput.hasSuffix("STOPPING=1\n") })
        listener.kill(SIGKILL)
    }

    @Test("the node guide's commands work as written")
    func guide() async throws {
        let origin = try ScriptedOrigin { request in
            .html("<h1>Page \(request.target)</h1>" + (request.target == "/" ? "<a href=/1>x</a>" : ""))
        }
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let file = try #require(try GuideCommandTests.blocks("node", "toml").first)
            .replacing("https://books.example.org/", with: origin.url()).replacing("8080", with: "0")
        _ = try folder.write(
            "mocra.toml", file + "\n[download_config]\naddress_policy = \"any\"\n[politeness]\ndelay_ms = 0\n"
        )
        let blocks = try GuideCommandTests.blocks("node", "sh")
        let binary = try Mocra.binary()
        func shell(_ text: String) -> [String] {
            ["-ec", "cd \(folder.path)\nmocra() { \(binary) \"$@\"; }\n\(text)"]
        }
        // The shell execs the first block's `mocra run`, so that signals reach mocra itself.
        let start = blocks[0].replacing("\nmocra run", with: "\nexec \(binary) run")
        let process = try RunningProcess("/bin/sh", shell(start))
        let mark = "the API listens at "
        #expect(try await eventually { process.standardError.contains(mark) || !process.isRunning })
        let line = process.standardError.split(separator: "\n").first { $0.contains(mark) }
        let api = try #require(line?.components(separatedBy: mark).last, "\(process.standardError)")
        let used = try await run(
            "/bin/sh", shell(blocks[1].replacing("http://127.0.0.1:8080", with: api)), withinMs: 30_000)
        #expect(used.exitCode == 0, "\(used.standardError)")
        #expect(used.standardOutput.contains("books on "), "\(used.standardOutput)")
        #expect(try await eventually { process.standardError.contains("completed, 2 pages, 2 items") })
        process.kill(SIGTERM)
        #expect(try await process.ended(withinMs: 30_000) == .exited(ExitCode.interrupted))
    }

    @Test(
        "an invalid node configuration file is refused in one line",
        arguments: [
            ("name = \"x\"", "a node needs a module"), ("[api]\nport = 99999", "accepted: 0 to 65535"),
            (
                "[[modules]]\nname = \"a\"\nstart = [\"http://a.test/\"]\n[[modules.nodes]]\nkey = \"p\"",
                "a node needs a name"
            ),
            ("name = \"x\"\n[[sinks]]\ntype = \"jsonl\"\npath = \"one.jsonl\"", "a path with {run} in it"),
            ("name = \"x\"\n[api]\nport = 1\napi_key = 5", "api.api_key: found ********"),
        ])
    func refused(_ text: String, _ words: String) async throws {
        let folder = try TemporaryDirectory(prefix: "mocra-node")
        let result = try await Mocra.run(["run", try folder.write("mocra.toml", text)])
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: [words])
    }
}
