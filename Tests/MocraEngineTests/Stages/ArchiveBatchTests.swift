// Tests when an archive batches its pages, and the digests of pages that are hashed together.
import MocraFastPath
import Testing

@testable import MocraModel
@testable import MocraSinks

@Suite("Sinks: batches of archived pages")
struct ArchiveBatchTests {
    /// Runs the machine and its timer on virtual time.
    private struct Simulation {
        var machine: ArchiveBatchMachine = ArchiveBatchMachine()
        var now: LoopInstant = LoopInstant(nanoseconds: 1_000_000_000)
        var timer: LoopInstant?
        var waiting: [LoopInstant] = []
        var batches: [Int] = []
        var waitsMs: [Int] = []

        mutating func add(bytes: Int = 300_000, mayWait: Bool = true, afterMs: Int) {
            let arrival = now.advanced(byMs: afterMs)
            while let due = timer, due <= arrival { fire() }
            now = arrival
            waiting.append(now)
            run(machine.added(bytes: bytes, mayWait: mayWait, at: now))
        }

        mutating func fire() {
            now = timer.take() ?? now
            run(machine.timerFired(at: now))
        }

        mutating func drain() {
            while !waiting.isEmpty, timer != nil { fire() }
        }

        private mutating func run(_ action: ArchiveBatchMachine.Action) {
            switch action {
            case .wait: break
            case .setTimer(let due):
                #expect(timer == nil)
                timer = due
            case .encode:
                batches.append(waiting.count)
                for arrival in waiting { waitsMs.append(arrival.milliseconds(to: now)) }
                waiting = []
            }
        }
    }

    @Test(arguments: [15, 50, 1_000]) func `a slow crawl's pages never wait`(gapMs: Int) {
        var crawl = Simulation()
        for _ in 0..<200 { crawl.add(afterMs: gapMs) }
        #expect(crawl.waitsMs == Array(repeating: 0, count: 200))
    }

    @Test(arguments: [0, 1, 6, 10]) func `a fast crawl's pages gather, and none waits past the limit`(
        gapMs: Int
    ) {
        var crawl = Simulation()
        for _ in 0..<1_000 { crawl.add(afterMs: gapMs) }
        crawl.drain()
        #expect(crawl.waitsMs.count == 1_000)
        #expect(crawl.batches.count < 150)
        #expect(crawl.batches.allSatisfy { $0 <= ArchiveBatchMachine.pagesMax })
        #expect(crawl.waitsMs.allSatisfy { $0 <= ArchiveBatchMachine.waitMsMax })
    }

    @Test func `a fast chain of pages never waits for a batch`() {
        var crawl = Simulation()
        for number in 0..<200 { crawl.add(mayWait: false, afterMs: number % 7) }
        #expect(crawl.waitsMs == Array(repeating: 0, count: 200))
    }

    @Test func `the page that empties its host's queue ends its batch`() {
        var crawl = Simulation()
        while crawl.waiting.isEmpty { crawl.add(afterMs: 0) }
        crawl.add(mayWait: false, afterMs: 0)
        #expect(crawl.waiting.isEmpty)
    }

    @Test func `a very large page ends its batch`() {
        var crawl = Simulation()
        for _ in 0..<100 { crawl.add(afterMs: 0) }
        crawl.add(bytes: ArchiveBatchMachine.bytesMax, afterMs: 0)
        #expect(crawl.waiting.isEmpty)
    }

    @Test(arguments: [1, 2, 5, 16]) func `pages that are hashed together each get their own digests`(
        count: Int
    ) {
        let pages = (0..<count).map { number in
            ArchivedPage(
                url: "http://a.test/", date: WallClockInstant(milliseconds: 0), request: [],
                responseHead: Array("HTTP/1.1 200 OK\r\nX-Page: \(number)\r\n\r\n".utf8),
                body: Array(repeating: UInt8(number), count: number * 7 % 5 * 1_000 + number))
        }
        for (page, response) in zip(pages, HashedResponse.all(of: pages)) {
            let block = response.head + page.body
            let body = page.body
            let ofBlock = SHA1Digest(of: block.span)
            let ofBody = SHA1Digest(of: body.span)
            #expect(response.blockDigest == ofBlock)
            #expect(response.payload.digest == ofBody)
        }
    }
}

extension ArchiveEncoder {
    func encode(_ page: ArchivedPage) -> EncodedPage { encode(page, HashedResponse.all(of: [page])[0]) }
}
