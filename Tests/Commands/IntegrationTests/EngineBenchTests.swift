// Tests the counts that `mocra-bench engine` and `mocra-bench frontier` report. Speed is not judged here.
import Foundation
import TestSupport
import Testing

/// What `mocra-bench engine --json` prints.
private struct EngineFigures: Decodable {
    var backend: String
    var size: String
    var sync: String?
    var hosts: Int
    var pages: Int
    var seconds: Double
    var pagesPerSecond: Double
    var cpuUsPerPage: Double
    var userUsPerPage: Double
    var systemUsPerPage: Double
    var newPerPage: Double
    var knownPerPage: Double
    var itemBytes: Int
    var receivedBytes: Int
    var residentMibMax: Double
    var allocationsPerPage: Double?
    var loadBefore: Double
}

/// What `mocra-bench frontier --json` prints.
private struct FrontierFigures: Decodable {
    struct Sample: Decodable {
        var seconds: Double
        var urls: Int
        var residentMib: Double
    }

    var urls: Int
    var recentPerSecond: Double
    var knownPerSecond: Double
    var newPerSecond: Double
    var newSeconds: Double
    var cpuUsPerNew: Double
    var writes: Int
    var diskMib: Double
    var fillResidentMibMax: Double
    var storeOpenSeconds: Double
    var startSeconds: Double
    var startResidentMib: Double
    var residentMibMax: Double
    var samples: [Sample]
}

private func bench(_ arguments: [String]) async throws -> ProcessResult {
    let program = (try Mocra.binary() as NSString).deletingLastPathComponent + "/mocra-bench"
    return try await TestSupport.run(program, arguments, withinMs: 240_000)
}

private func figures<Figures: Decodable>(_ type: Figures.Type, _ result: ProcessResult) throws -> Figures {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    return try decoder.decode(type, from: Data(result.standardOutput.utf8))
}

@Suite("mocra-bench engine", .sharesMachine, .timeLimit(.minutes(5)))
struct EngineBenchTests {
    @Test(
        "the engine benchmark's small pages each yield one new link, and its figures are consistent",
        arguments: ["memory", "rocksdb"])
    func crawlsSmallPages(backend: String) async throws {
        let result = try await bench(
            ["engine", "--backend", backend, "--size", "1k", "--pages", "30", "--json"])
        expectEnded(result, ExitCode.done)
        let found = try figures(EngineFigures.self, result)
        // Each host has a seed page and ten more, so 30 pages take three hosts.
        #expect(found.backend == backend && found.size == "1k" && found.hosts == 3 && found.pages == 33)
        #expect(found.sync == (backend == "memory" ? nil : "fsync"))
        #expect(found.newPerPage == 1)
        // Only a seed page's links are new. Its ten pages each have ten known links.
        #expect(abs(found.knownPerPage * 33 - 300) < 1)
        #expect(found.receivedBytes > 33 * 1_024 && found.itemBytes > 33 * 100)
        #expect(found.seconds > 0 && found.pagesPerSecond > 0 && found.residentMibMax > 1)
        #expect(abs(found.userUsPerPage + found.systemUsPerPage - found.cpuUsPerPage) < 0.01)
    }

    @Test(
        "one in ten links on the engine benchmark's large pages is new to the crawl",
        arguments: TestSize.first(1, of: ["memory", "rocksdb"]))
    func crawlsLargePages(backend: String) async throws {
        let result = try await bench(
            ["engine", "--backend", backend, "--size", "32k", "--pages", "640", "--json"])
        expectEnded(result, ExitCode.done)
        let found = try figures(EngineFigures.self, result)
        #expect(found.size == "32k" && found.hosts == 64 && found.pages == 640)
        #expect((9.5...11.5).contains(found.newPerPage), "\(found)")
        #expect((88.0...91.0).contains(found.knownPerPage), "\(found)")
        #expect(found.receivedBytes > 640 * 32_768)
    }

    @Test("--seconds ends the engine benchmark's endless crawl")
    func endsByTime() async throws {
        let result = try await bench(["engine", "--size", "32k", "--seconds", "0.5"])
        expectEnded(result, ExitCode.done)
        let lines = result.standardOutput.split(separator: "\n")
        #expect(lines.count == 7)
        #expect(lines.first?.contains("32k pages, in memory, 64 hosts") == true)
    }

    @Test(
        "A benchmark command's help has examples and exits with 0",
        arguments: ["engine", "frontier", "broad", "web", "all"])
    func helpHasExamples(command: String) async throws {
        let result = try await bench([command, "--help"])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput.contains("mocra-bench \(command) --"))
        #expect(result.standardOutput.contains("--seconds"))
    }

    @Test(
        "Invalid benchmark arguments exit with 2 and a clear error",
        arguments: [
            (["engine", "--pages", "0"], "--pages is 0"),
            (["engine", "--seconds", "0"], "--seconds is 0"),
            (["engine", "--backend", "paper"], "paper"),
            (["engine", "--size", "2k"], "2k"),
            (["engine", "--core", "4096"], "--core is 4096"),
            (["frontier", "--urls", "999"], "--urls is 999"),
            (["frontier", "--seconds", "-1"], "--seconds"),
            (["broad", "--dead", "51"], "--dead is 51"),
            (["site", "--against", "/no/such/mocra"], "/no/such/mocra"),
            (["runs", "--callers", "0"], "--callers is 0"),
            (["tasks", "--batch", "0"], "--batch is 0"),
            (["all", "--only", "paper"], "paper"),
        ])
    func isRefused(arguments: [String], mention: String) async throws {
        let result = try await bench(arguments)
        expectEnded(result, ExitCode.wrongUse)
        #expect(result.standardOutput == "")
        expectOneClearLine(result, mentions: [mention])
    }

    @Test("The engine benchmark fails without figures if its server is unreachable")
    func needsItsWeb() async throws {
        let result = try await bench(["engine", "--port", "1", "--pages", "11", "--json"])
        expectEnded(result, ExitCode.failed)
        #expect(result.standardOutput == "")
        #expect(result.standardError.contains("fetches failed"))
    }
}

@Suite("mocra-bench frontier", .sharesMachine, .timeLimit(.minutes(5)))
struct FrontierBenchTests {
    @Test("The frontier benchmark measures inserts, a restart and lookups")
    func measuresAll() async throws {
        let result = try await bench(["frontier", "--urls", "20000", "--seconds", "0.2", "--json"])
        expectEnded(result, ExitCode.done)
        let found = try figures(FrontierFigures.self, result)
        #expect(found.urls >= 20_000)
        #expect(found.newPerSecond > 0 && found.newSeconds >= 0.2 && found.cpuUsPerNew > 0)
        // Each page has 100 links, and 64 pages are in flight.
        #expect(found.writes > found.urls / 100 / 64 && found.writes <= found.urls / 100 + 1)
        #expect(found.recentPerSecond > 0 && found.knownPerSecond > 0)
        #expect(found.startSeconds >= found.storeOpenSeconds && found.startResidentMib > 1)
        #expect(found.diskMib > 1 && found.residentMibMax >= found.fillResidentMibMax)
    }

    @Test("The frontier benchmark's text output has one line per figure")
    func printsText() async throws {
        let result = try await bench(["frontier", "--urls", "1000", "--seconds", "0.05"])
        expectEnded(result, ExitCode.done)
        #expect(result.standardOutput.split(separator: "\n").count == 5)
        #expect(result.standardOutput.contains("recently seen"))
    }
}

/// What `mocra-bench hosts --json` prints.
private struct HostsFigures: Decodable {
    var requests: Int
    var cpuUsPerRequest: Double
    var lateMsP50: Double
    var lateMsP99: Double
    var lateMsMax: Double
    var lateMsMin: Double
    var early: Int
    var besideSlow: [Double]
}

@Suite("mocra-bench hosts", .sharesMachine, .timeLimit(.minutes(5)))
struct HostsBenchTests {
    @Test("the many-hosts benchmark keeps every politeness delay, and makes progress despite slow hosts")
    func measures() async throws {
        let result = try await bench([
            "hosts", "--hosts", "40", "--addresses", "10", "--delay", "100", "--seconds", "2", "--slow",
            "0.25", "--json",
        ])
        expectEnded(result, ExitCode.done)
        let found = try figures(HostsFigures.self, result)
        // Each host gets at most one request plus one per delay. A busy machine may send far fewer.
        #expect((80...40 * 21).contains(found.requests) && found.cpuUsPerRequest > 0)
        #expect(found.lateMsP50 <= found.lateMsP99 && found.lateMsP99 <= found.lateMsMax)
        // These use kernel timestamps, so they hold under any load.
        #expect(found.early == 0 && found.lateMsMin >= 0)
        #expect(found.besideSlow.count == 1 && found.besideSlow[0] > 0)
    }

    @Test("An out-of-range option of the hosts benchmark exits with 2 and is named")
    func isRefused() async throws {
        let result = try await bench(["hosts", "--hosts", "0"])
        expectEnded(result, ExitCode.wrongUse)
        expectOneClearLine(result, mentions: ["--hosts"])
    }
}
