import Foundation
import TestSupport
import Testing

@Suite("Default thread counts", .sharesMachine)
struct ThreadCountTests {
    @Test("a crawl pinned to one CPU starts one I/O loop")
    func followCPUAffinity() async throws {
        let origin = try ScriptedOrigin { _ in .html("<a href=/next>next</a>") }
        let cpu = try #require(readText("/proc/self/status").firstMatch(of: /Cpus_allowed_list:\s*(\d+)/)).1
        let crawl = ["crawl", origin.url(), "--allow-private", "--no-state", "--delay", "60000"]
        let process = try RunningProcess("/usr/bin/taskset", ["-c", String(cpu), Mocra.binary()] + crawl)
        defer { process.kill(SIGKILL) }
        #expect(try await eventually { !origin.requests.isEmpty })
        let threads = try await run("/bin/ps", ["-L", "-o", "comm=", "-p", "\(process.pid)"]).standardOutput
        #expect(threads.split(separator: "\n").count { $0.hasPrefix("mocra-loop") } == 1, "\(threads)")
    }
}
