import Foundation
import MocraClient
import TestSupport
import Testing

@Suite("Client: downloads to a file", .timeLimit(.minutes(5)))
struct DownloadTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory() }

    private func names() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory.path)
    }

    @Test("a downloaded file appears only when it is whole")
    func whole() async throws {
        let (isReleased, content) = (Locked(false), noise(600_000))
        let origin = try ScriptedOrigin([
            "/": .redirect(to: "/file"),
            "/file": [
                .send(Script.head(200, [("Content-Length", "600000")]) + content.prefix(1_000)),
                .awaitCondition { isReleased.value }, .send(Array(content.dropFirst(1_000))),
            ],
        ])
        let path = directory.file("file")
        let call = Task { try await makeClient().download(origin.url(), to: path) }
        #expect(try await eventually { origin.requests.count == 2 })
        #expect(
            try await eventually { try names().map { try readBytes(directory.file($0)).count } == [1_000] })
        #expect(try names() != ["file"])
        isReleased.set(true)
        let download = try await call.value
        #expect(download.bytes == content.count)
        #expect(download.url.path == "/file")
        #expect(try names() == ["file"])
        #expect(isSame(try readBytes(path), content))
    }

    @Test("a download that fails or is cancelled leaves the old file, and nothing else")
    func failures() async throws {
        let origin = try ScriptedOrigin([
            "/short": .truncated("half", promised: 8), "/large": .html("large"),
            "/404": .html("why", status: 404), "/206": .html("part", status: 206),
            "/stall": [.send(Script.head(200, [("Content-Length", "2")])), .text("a"), .hold],
        ])
        let (client, path) = (try makeClient(), try directory.write("file", "old"))
        #expect(
            try await failure { try await client.download(origin.url("/short"), to: path) }.kind == .reset)
        let large = try await failure {
            try await client.download(origin.url("/large"), to: path, bytesMax: 4)
        }
        #expect(large.kind == .tooLarge)
        for status in [404, 206] {
            let error = await #expect(throws: FetchStatusError.self) {
                try await client.download(origin.url("/\(status)"), to: path)
            }
            #expect(error?.status == status)
        }
        let call = Task { try await client.download(origin.url("/stall"), to: path) }
        #expect(try await eventually { origin.requests.last?.target == "/stall" })
        call.cancel()
        #expect(try await failure { try await call.value }.kind == .cancelled)
        #expect(try names() == ["file"])
        #expect(try readText(path) == "old")
    }

    @Test("a download has no file until its response begins")
    func waiting() async throws {
        let origin: ScriptedOrigin = try ScriptedOrigin { _ in [.hold] }
        let limiter: OriginLimiter = OriginLimiter(concurrency: .init(limitMax: 1))
        let client: FetchClient = try makeClient { $0.middleware = [limiter] }
        let calls: [Task<FetchClient.Download, any Error>] = (0..<8).map { number in
            Task { try await client.download(origin.url(), to: directory.file("\(number)")) }
        }
        #expect(try await eventually { origin.requests.count == 1 && limiter.waitingCount == 7 })
        #expect(try names() == [])
        for call in calls { call.cancel() }
        for call in calls { #expect(try await failure { try await call.value }.kind == .cancelled) }
    }

    @Test("a download that replaces a private file is private too")
    func replacing() async throws {
        let origin = try ScriptedOrigin { _ in .html("new") }
        let path = try directory.write("file", "old")
        try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: path)
        try await makeClient().download(origin.url(), to: path)
        #expect(try readText(path) == "new")
        let mode = try FileManager.default.attributesOfItem(atPath: path)[.posixPermissions]
        #expect((mode as? NSNumber)?.intValue == 0o600)
    }

    @Test("a path that cannot be written fails before the request is sent")
    func badPaths() async throws {
        let origin = try ScriptedOrigin { _ in .html("new") }
        let (client, long) = (try makeClient(), String(repeating: "x", count: 300))
        for path in [directory.file("missing/file"), directory.path, directory.file(long), "", "a\0b"] {
            let error = try await failure { try await client.download(origin.url(), to: path) }
            #expect(error.code == "FILE")
            #expect(error.message.contains(path.debugDescription))
        }
        #expect(origin.requests.isEmpty)
        #expect(try names().isEmpty)
    }
}
