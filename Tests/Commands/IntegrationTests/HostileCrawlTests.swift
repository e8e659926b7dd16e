// Crawls the hostile responses in TestSupport's table, and checks the items and file descriptors.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("A crawl of hostile origins", .sharesMachine)
struct HostileCrawlTests {
    /// Two origins: one has a page that links to every hostile behaviour, and a slow one keeps the crawl
    /// running until `isReleased` is set.
    private final class Origins: Sendable {
        let behaviours: [HostileBehaviour]
        let hostile: ScriptedOrigin
        let slow: ScriptedOrigin
        let isReleased = Locked(false)

        init() throws {
            // Skips cases that need their own port, another method or a short deadline. Also skips
            // unsolicited responses, which could be taken for the response to the next request.
            let usable = HostileTables.all.filter { behaviour in
                !behaviour.isSecure && !behaviour.isTimed && behaviour.start == nil
                    && behaviour.method == "GET" && behaviour.totalMs == nil && !behaviour.poisonsNext
            }
            // Resets are retried with backoff, so a few of them are enough.
            let resets = usable.filter { $0.isReset }
            let behaviours = usable.filter { !$0.isReset } + resets.prefix(1) + resets.suffix(2)
            self.behaviours = behaviours
            let links = behaviours.indices.map { "<a href=\"/b/\($0)\">\($0)</a>\n" }.joined()
            hostile = try ScriptedOrigin { request in
                if let index = Int(request.target.dropFirst(3)), request.target.hasPrefix("/b/") {
                    return behaviours[index].answer
                }
                return request.target == "/" ? .html(links) : .html("", status: 404)
            }
            slow = try ScriptedOrigin(address: "127.0.0.3") { [isReleased] request in
                guard request.target != "/robots.txt" else { return .html("", status: 404) }
                let next = isReleased.value ? "" : "<a href=\"/\(request.index)\">next</a>"
                return [.pause(ms: 100)] + .html(next)
            }
        }
    }

    @Test("each hostile response yields an item, and the crawl leaks no file descriptor")
    func itemsAndDescriptors() async throws {
        let origins = try await onThread { try Origins() }
        let directory = try TemporaryDirectory()
        let file = directory.file("items.jsonl")
        let crawl = try Mocra.start([
            "crawl", origins.hostile.url(), origins.slow.url(), "-o", file, "--allow-private", "--delay", "0",
            "--concurrency", "8", "--loops", "1", "--quiet",
        ])
        #expect(try await eventually { origins.slow.requests.count >= 2 })
        let before = try descriptorCount(of: crawl.pid)
        let areAsked = try await eventually(withinMs: 120_000) {
            Set(origins.hostile.requests.map(\.target)).count >= origins.behaviours.count + 2
        }
        #expect(areAsked, "\(crawl.standardError)")
        // The crawl has eight fetches in flight, and each holds at most one pooled connection.
        #expect(try await eventually { try descriptorCount(of: crawl.pid) <= before + 8 })
        #expect(crawl.isRunning)
        origins.isReleased.set(true)
        // The last pages fail in a row, so their host gets its minute.
        #expect(try await crawl.ended(withinMs: 150_000) == .exited(ExitCode.done), "\(crawl.standardError)")
        let items = try Mocra.items(try readText(file))
        for (index, behaviour) in origins.behaviours.enumerated() {
            check(items.filter { $0.url == origins.hostile.url("/b/\(index)") }, behaviour)
        }
    }

    private func check(_ items: [CrawlItem], _ behaviour: HostileBehaviour) {
        #expect(items.count == 1, "\(behaviour)")
        guard let item = items.first else { return }
        switch behaviour.outcome {
        case .error("bomb", _):
            // The body is truncated if it reaches the size limit before the compression ratio limit.
            #expect(item.error == "bomb" || item.status == 200, "\(behaviour): \(item)")
        case .error(let kind, _):
            #expect(item.error == kind && item.message?.isEmpty == false, "\(behaviour): \(item)")
        case .errorOfKinds(let kinds): #expect(kinds.contains(item.error ?? ""), "\(behaviour): \(item)")
        case .body(let body, _):
            #expect(item.status == 200 && item.bytes == body.utf8.count, "\(behaviour): \(item)")
        case .empty(let status, _): #expect(item.status == status, "\(behaviour): \(item)")
        case .cut: #expect(item.status == 200 && item.error == nil, "\(behaviour): \(item)")
        case .bodyOrError: break
        }
    }
}

extension HostileBehaviour {
    fileprivate var isReset: Bool {
        if case .error("reset", _) = outcome { true } else { false }
    }
}
