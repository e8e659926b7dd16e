// Tests connecting with several addresses per name, through proxies, and with few file descriptors.
import Foundation
import Glibc
import TestSupport
import Testing

/// Runs mocra with a custom /etc/hosts, in its own mount namespace.
private enum OtherHosts {
    static let isAvailable: Bool = {
        do {
            return try RunningProcess("/usr/bin/unshare", ["--mount", "--map-root-user", "/bin/true"])
                .wait(withinMs: 10_000) == .exited(0)
        } catch {
            return false
        }
    }()

    static func run(_ hosts: String, _ arguments: [String]) async throws -> ProcessResult {
        let directory = try TemporaryDirectory()
        let path = try directory.write("hosts", hosts)
        return try await TestSupport.run(
            "/usr/bin/unshare",
            [
                "--mount", "--map-root-user", "/bin/sh", "-c",
                "mount --bind \"$1\" /etc/hosts && shift && exec \"$@\"", "sh", path,
                try Mocra.binary(),
            ] + arguments)
    }
}

@Suite(
    "Names with several addresses", .sharesMachine, .enabled(if: OtherHosts.isAvailable, "no namespaces here")
)
struct SeveralAddressesTests {
    /// The duration of a phase in microseconds, from the output of `--show timing`.
    private func phase(_ name: String, _ result: ProcessResult) -> Int? {
        let line = result.standardOutput.split(separator: "\n").first { $0.hasPrefix(name) }
        return line.flatMap { Int($0.split(separator: " ").dropLast().last ?? "") }
    }

    @Test("a host's next address is tried while a connection to the first one hangs")
    func blackhole() async throws {
        let full = try FullBacklogPort()
        let good = try ScriptedOrigin(address: "127.0.0.2", port: full.port) { _ in .html("here") }
        let result = try await OtherHosts.run(
            "127.0.0.1 two.test\n127.0.0.2 two.test\n",
            [
                "fetch", "http://two.test:\(full.port)/", "--allow-private", "--show", "body", "--show",
                "timing",
            ])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput.hasPrefix("here"))
        let connect = try #require(phase("connect", result))
        // The second attempt begins after 250 ms. Waiting for the first would use up the connect timeout.
        #expect(connect >= 250_000)
        #expect(good.requests.count == 1)
    }

    @Test("addresses that refuse a connection are skipped, and all share one connect timeout")
    func refusedAndSilent() async throws {
        let full = try FullBacklogPort()
        let good = try ScriptedOrigin(address: "127.0.0.9", port: full.port) { _ in .html("here") }
        let refused = (2...8).map { "127.0.0.\($0) many.test\n" }.joined()
        let result = try await OtherHosts.run(
            refused + "127.0.0.9 many.test\n",
            ["fetch", "http://many.test:\(full.port)/", "--allow-private"])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput == "here" && good.requests.count == 1)
        // Two connect timeouts in a row would pass the total timeout, which has another error kind.
        let silent = try await OtherHosts.run(
            "127.0.0.1 none.test\n127.0.0.2 none.test\n127.0.0.1 none.test\n",
            [
                "fetch", "http://none.test:\(full.port)/", "--allow-private", "--set",
                "download_config.timeout=9",
            ])
        expectEnded(silent, ExitCode.failed)
        #expect(silent.durationMs >= 5_000)
        #expect(silent.standardError.contains("timeout_connect"))
    }

    @Test("mocra fetch does not connect to a host name that resolves to a blocked private address")
    func policy() async throws {
        let origin = try ScriptedOrigin { _ in .html("secret") }
        let result = try await OtherHosts.run(
            "127.0.0.1 inside.test\n::1 inside.test\n", ["fetch", "http://inside.test:\(origin.port)/"])
        expectEnded(result, ExitCode.failed)
        #expect(result.standardError.contains("blocked") && result.standardError.contains("127.0.0.1"))
        #expect(origin.counts.accepted == 0)
    }

    @Test("a proxy gets an IP address that passed the address policy, not the host name")
    func checkedForProxy() async throws {
        let proxy = try ScriptedOrigin { request in
            request.method == "CONNECT" ? [.text("HTTP/1.1 200 OK\r\n\r\n")] : .html("through")
        }
        let place = "127.0.0.1:\(proxy.port)"
        let mixed = try await OtherHosts.run(
            "10.1.2.3 mixed.test\n8.8.4.4 mixed.test\n", ["fetch", "http://mixed.test/", "--proxy", place])
        expectEnded(mixed, ExitCode.done)
        #expect(mixed.standardOutput == "through")
        #expect(proxy.requests.map(\.target) == ["8.8.4.4:80", "/"])
        #expect(proxy.requests.last?.header("host") == "mixed.test")
        let inside = try await OtherHosts.run(
            "10.1.2.3 inside.test\n", ["fetch", "http://inside.test/", "--proxy", place])
        expectEnded(inside, ExitCode.failed)
        #expect(inside.standardError.contains("10.1.2.3") && proxy.counts.accepted == 1)
    }
}

@Suite("Few descriptors", .sharesMachine)
struct FewDescriptorsTests {
    @Test("when file descriptors run out, fetches wait instead of failing")
    func crawl() async throws {
        // Forty hosts that answer slowly, so that there are more fetches than descriptors.
        let hosts = (1...40).map { "127.0.1.\($0)" }
        let origins = try hosts.map { host in
            try ScriptedOrigin(address: host) { request in
                [.pause(ms: 300)] + .html(request.target == "/robots.txt" ? "" : "<title>\(host)</title>")
            }
        }
        let arguments =
            ["crawl"] + origins.map { $0.url() } + [
                "--allow-private", "--delay", "0", "--robots", "ignore", "--concurrency", "4", "--loops", "2",
                "--quiet", "-o", "-",
            ]
        let process = try RunningProcess(
            "/usr/bin/prlimit", ["--nofile=48:48", try Mocra.binary()] + Mocra.withState(arguments))
        // An eighth of the descriptors is reserved. The store needs files, and libdispatch aborts the process
        // if it cannot open a file in /proc.
        let last = await Self.lastSocketUntilEnd(of: process)
        #expect((1..<46).contains(last), "sockets took the descriptors up to \(last)")
        let ending = try await process.ended(withinMs: 1_000)
        #expect(ending == .exited(ExitCode.done), "\(process.standardError)")
        let lines = process.standardOutput.split(separator: "\n")
        #expect(lines.count == hosts.count && lines.allSatisfy { $0.contains("\"status\":200") })
        #expect(origins.allSatisfy { $0.requests.count == 1 })
    }

    @Test("a crawl with too few file descriptors fails at start-up and suggests ulimit", arguments: [33, 36])
    func refusal(limit: Int) async throws {
        let origin = try ScriptedOrigin(["/": .html("<title>good</title>")])
        let arguments = ["crawl", origin.url("/"), "--allow-private", "--quiet", "-o", "/dev/null"]
        let process = try RunningProcess(
            "/usr/bin/prlimit",
            ["--nofile=\(limit):\(limit)", try Mocra.binary()] + Mocra.withState(arguments))
        #expect(try await process.ended(withinMs: 20_000) == .exited(ExitCode.failed))
        #expect(process.standardError.contains("ulimit -n"), "\(process.standardError)")
        #expect(origin.requests.isEmpty)
    }

    /// The highest socket descriptor seen while the process ran. Polls on its own thread, because other tests
    /// can occupy the cooperative pool for the process's whole life.
    private static func lastSocketUntilEnd(of process: RunningProcess) async -> Int {
        await withCheckedContinuation { continuation in
            Thread.detachNewThread {
                var last = 0
                while process.isRunning { last = max(last, lastSocket(of: process.pid)) }
                continuation.resume(returning: last)
            }
        }
    }

    /// The process's highest socket descriptor, or 0 if it has no socket.
    private static func lastSocket(of pid: pid_t) -> Int {
        let place = "/proc/\(pid)/fd"
        let all = (try? FileManager.default.contentsOfDirectory(atPath: place)) ?? []
        let sockets = all.filter { name in
            (try? FileManager.default.destinationOfSymbolicLink(atPath: "\(place)/\(name)"))?
                .hasPrefix("socket:") == true
        }
        return sockets.compactMap(Int.init).max() ?? 0
    }
}

@Suite("mocra fetch --proxy", .sharesMachine)
struct FetchProxyOptionTests {
    @Test("mocra fetch uses the proxy from --proxy or from the environment")
    func option() async throws {
        let proxy = try ScriptedOrigin { .html("proxied \($0.target)") }
        let place = "127.0.0.1:\(proxy.port)"
        let given = try await Mocra.run(["fetch", "http://8.8.4.4/x", "--proxy", place])
        expectEnded(given, ExitCode.done)
        #expect(given.standardOutput == "proxied http://8.8.4.4/x")
        let environment: [String: String?] = ["http_proxy": place, "no_proxy": "127.0.0.0/8"]
        let found = try await Mocra.run(["fetch", "http://8.8.4.4/y"], environment: environment)
        #expect(found.standardOutput == "proxied http://8.8.4.4/y")
        let origin = try ScriptedOrigin { _ in .html("direct") }
        let excepted = try await Mocra.run(
            ["fetch", origin.url("/"), "--allow-private"], environment: environment)
        #expect(excepted.standardOutput == "direct")
    }

    @Test("mocra scrape uses the proxy in http_proxy, and refuses an invalid one")
    func scrapeUsesTheProxyOfTheEnvironment() async throws {
        let proxy = try ScriptedOrigin { _ in .html("<p>proxied</p>") }
        let origin = try ScriptedOrigin { _ in .html("<p>direct</p>") }
        let command = ["scrape", origin.url("/"), "--allow-private", "--whole-page"]
        let proxied = try await Mocra.run(
            command, environment: ["http_proxy": proxy.url(""), "no_proxy": ""])
        #expect(proxied.standardOutput == "proxied\n")
        let wrong = try await Mocra.run(command, environment: ["http_proxy": "ftp://127.0.0.1"])
        expectEnded(wrong, ExitCode.wrongUse)
        #expect(wrong.standardError.contains("http_proxy"))
        #expect(origin.requests.isEmpty)
    }

    @Test(
        "an invalid --proxy is a usage error",
        arguments: ["https://proxy.test", "socks4://proxy.test", "a b", ""])
    func wrong(proxy: String) async throws {
        let result = try await Mocra.run(["fetch", "http://127.0.0.1/", "--proxy", proxy])
        expectEnded(result, ExitCode.wrongUse)
        #expect(result.standardError.contains("--proxy"))
    }
}
