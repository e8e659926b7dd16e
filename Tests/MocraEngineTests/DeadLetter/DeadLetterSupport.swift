// Shared fixtures for the dead-letter tests.

import MocraFastPath
import TestSupport

@testable import MocraCore
@testable import MocraEngine

/// A dead letter with every field set.
func someLetter(
    _ number: Int, kind: ErrorKind = .http503, host: String = "a.example", module: String = "shop",
    atMs: UInt64? = nil, body: [UInt8] = [0, 255, 10, 13]
) -> DeadLetter {
    var request = Request(wholeURL("http://\(host)/page/\(number)?q=\"ü\""))
    request.method = "POST"
    request.headers = [HeaderField("accept", "text/html"), HeaderField("x-a", "1"), HeaderField("x-a", "2")]
    request.body = body
    request.meta = ["title": "Zeile\n\"zwei\"", "empty": "", "漢": "字"]
    request.priority = -3
    request.timeoutMs = 1_234
    request.dontFilter = true
    request.maxRetries = 0
    (request.downloader, request.session) = ("browser", "ann")
    request.node = "parse_page"
    var work = FailedWork(
        request, module: module, node: "parse_page", run: RunIdentifier(high: 7, low: UInt64(number % 3)))
    work.depth = 4
    work.parent = wholeURL("http://\(host)/")
    work.redirectChain = [wholeURL("http://\(host)/old"), wholeURL("http://\(host)/older")]
    var failure = FailureRecord(kind, reason: "attempts", text: "503 three times\nin a row")
    failure.history = (0..<3).map {
        FailedAttempt(time: UInt64(1_000 + $0), error: kind.rawValue, text: "busy \($0)", status: 503)
    }
    failure.causes = ["the server is busy", "errno 111"]
    failure.nodeID = "node-1"
    let ms = atMs ?? UInt64(1_700_000_000_000 + number)
    let id = UUIDv7(high: ms << 16 | 0x7000, low: 1 << 63 | UInt64(number))
    return DeadLetter(
        work, failure, id: id, requestID: UUIDv7(high: ms << 16 | 0x7001, low: UInt64(number)), nowMs: ms)
}

private func wholeURL(_ text: String) -> WebURL {
    do { return try WebURL(text) } catch { preconditionFailure("\(text): \(error)") }
}

/// A store that can be made to fail every write, as after a disk failure.
final class FailingStore: StoreWrapper {
    let inner: any Store
    private let isDown = Locked(false)
    private let count = Locked(0)

    init(_ inner: any Store) { self.inner = inner }

    func fail() { isDown.set(true) }

    /// Batches that were written.
    var writes: Int { count.value }

    func write(_ batch: StoreBatch, durably: Bool) throws(StoreError) {
        if isDown.value { throw .full(path: path, reason: "no space left on device") }
        try inner.write(batch, durably: durably)
        count.update { $0 += 1 }
    }
}
