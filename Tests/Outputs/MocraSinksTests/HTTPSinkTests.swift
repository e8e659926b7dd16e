// The webhook sink against failing servers. Each item arrives, exactly once if the receiver deduplicates
// batches by key.

import Foundation
import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraSinks

/// The batches that remain after deduplication by key.
private func taken(_ requests: [RecordedRequest]) throws -> [String: [String]] {
    var batches: [String: [String]] = [:]
    for request in requests {
        let key = try #require(request.header("idempotency-key"))
        let items = String(decoding: request.body, as: UTF8.self).split(separator: "\n").map { String($0) }
        if let earlier = batches[key] { #expect(earlier == items, "\(key) came with other items") }
        batches[key] = items
    }
    return batches
}

private func numbers(_ batches: [String: [String]]) throws -> [Int] {
    try batches.values.joined().map { line in
        let item = try JSONSerialization.jsonObject(with: Data(line.utf8)) as? [String: Any]
        return try #require(item?["n"] as? Int)
    }.sorted()
}

private func items(_ range: Range<Int>, of row: Int? = nil) -> ItemBatch {
    var batch = ItemBatch()
    for number in range { batch.append(Numbered(n: number)) }
    return row.map { batch.identified(by: "run-\($0)") } ?? batch
}

private struct Numbered: JSONRepresentable {
    let n: Int
    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("n", n)
        writer.endObject()
    }
}

private func quick() -> ItemSenderOptions {
    var options = ItemSenderOptions()
    options.schedule = .fullJitter(baseMs: 2, maxMs: 20)
    options.breaker.openMs = 10
    options.breaker.openMsMax = 20
    options.lingerMs = 20
    options.closeMs = 500
    return options
}

@Suite("HTTP sink", .timeLimit(.minutes(5)))
struct HTTPSinkTests {
    /// Half of the requests fail, either before, while or after the server reads them.
    @Test(
        "the webhook sink delivers every item when half of its requests fail",
        arguments: 0..<4 as Range<UInt64>)
    func aServerThatFailsHalfOfTheTime(_ seed: UInt64) async throws {
        let random = Locked(SeededRandom(seed: seed))
        let origin = try ScriptedOrigin { request in
            var chance = 0
            random.update { chance = Int.random(in: 0..<8, using: &$0) }
            return switch chance {
            case 0: .response(500)
            case 1: .response(503, headers: [("Retry-After", "0")])
            case 2: [.reset]
            case 3: .response(429)
            default: .response(204)
            }
        }
        var options = HTTPSink.Options()
        options.batch = 7
        let sink = try HTTPSink(try WebURL(origin.url("/hook")), options: options, sending: quick()) { _ in }
        var next = 0
        for row in 0..<120 {
            let count = row % 5
            try await sink.write(items(next..<(next + count), of: row))
            next += count
            if row % 40 == 13 { #expect(try await sink.commit() == nil) }
        }
        _ = try await sink.commit()
        try await sink.close()
        #expect(try numbers(taken(origin.requests)) == Array(0..<next))
        #expect(
            try origin.requests.count > taken(origin.requests).count, "nothing came twice: nothing was shown")
        #expect(origin.requests.allSatisfy { $0.method == "POST" && $0.target == "/hook" })
    }

    /// The server refuses large batches, and always refuses one item.
    @Test("items that a webhook refuses are saved to a file, and do not block the others")
    func itemsThatNobodyTakesHoldUpNoOther() async throws {
        let origin = try ScriptedOrigin { request in
            let lines = String(decoding: request.body, as: UTF8.self).split(separator: "\n")
            if lines.count > 3 { return .response(413) }
            return .response(lines.contains { $0.contains("\"n\":17,") } ? 422 : 200)
        }
        let folder = try TemporaryDirectory()
        var options = HTTPSink.Options()
        options.batch = 20
        options.refusedFile = folder.file("refused.jsonl")
        let told = Locked<[String]>([])
        let url = try WebURL(origin.url())
        let sink = try HTTPSink(url, options: options, sending: quick()) { reason in
            told.set(told.value + [reason ?? "again"])
        }
        for row in 0..<10 { try await sink.write(items(row * 5..<row * 5 + 5, of: row)) }
        _ = try await sink.commit()
        try await sink.close()
        let good = origin.requests.filter { request in
            let lines = String(decoding: request.body, as: UTF8.self).split(separator: "\n")
            return lines.count <= 3 && !lines.contains { $0.contains("\"n\":17,") }
        }
        #expect(try numbers(taken(good)) == (0..<50).filter { $0 != 17 })
        let refused = try readText(folder.file("refused.jsonl"))
        #expect(refused == "{\"n\":17,\"_mocra_id\":\"run-3-2\"}\n")
        #expect(told.value.count == 1 && told.value[0].contains("refused.jsonl"))

        // If the server refuses every item, the sink fails.
        let closed = try ScriptedOrigin { _ in .response(400) }
        let other = try HTTPSink(try WebURL(closed.url()), options: options, sending: quick()) { _ in }
        try await other.write(items(100..<140, of: 50))
        await #expect(throws: SinkError.self) { try await other.commit() }
        _ = try? await other.close()
        #expect(try readText(folder.file("refused.jsonl")).split(separator: "\n").count == 21)
    }

    /// The sink is killed before the response, and then gets the same items again, followed by new ones.
    @Test("after a restart, the webhook sink resends the same batches")
    func aBatchThatComesAgainIsTheSame() async throws {
        let isUp = Locked(false)
        let origin = try ScriptedOrigin { _ in isUp.value ? .response(200) : [.hold] }
        let folder = try TemporaryDirectory()
        var options = HTTPSink.Options()
        options.batch = 10
        options.cutsFile = folder.file("batches")
        let url = try WebURL(origin.url())
        let first = try HTTPSink(url, options: options, sending: quick()) { _ in }
        try await first.write(items(0..<3, of: 1))
        let commit = Task { try await first.commit() }
        #expect(try await eventually { origin.requests.count == 1 })
        commit.cancel()
        _ = await commit.result
        isUp.set(true)

        let second = try HTTPSink(url, options: options, sending: quick()) { _ in }
        for row in 1..<9 { try await second.write(items((row - 1) * 3..<row * 3, of: row)) }
        _ = try await second.commit()
        let batches = try taken(origin.requests)
        #expect(origin.requests.filter { $0.header("idempotency-key") == "run-1-0+3" }.count == 2)
        #expect(try numbers(batches) == Array(0..<24))
        // The next batch removes the committed ones from the file.
        try await second.write(items(24..<25, of: 9))
        _ = try await second.commit()
        #expect(try readText(folder.file("batches")) == "run-9-0 1\n")
        try await second.close()
    }

    @Test("the webhook sink rereads its header file, and does not retry a permanent error")
    func secretsAndAnswersThatAreFinal() async throws {
        let origin = try ScriptedOrigin { request in
            request.header("authorization") == "Bearer two"
                ? .response(200) : .response(401, body: Array("who are you?".utf8))
        }
        let folder = try TemporaryDirectory()
        var options = HTTPSink.Options()
        options.headerFile = try folder.write("secret", "Authorization: Bearer one\n")
        options.format = .array
        let url = try WebURL(origin.url())
        let refused = try HTTPSink(url, options: options, sending: quick()) { _ in }
        try await refused.write(items(0..<2))
        let error = await #expect(throws: SinkError.self) { _ = try await refused.commit() }
        #expect(error?.description.contains("status 401: who are you?; check the secret") == true)
        await #expect(throws: SinkError.self) { try await refused.write(items(0..<1)) }
        await #expect(throws: SinkError.self) { try await refused.close() }
        // The file is read again for each request.
        let sink = try HTTPSink(url, options: options, sending: quick()) { _ in }
        try folder.write("secret", "Authorization: Bearer two")
        try await sink.write(items(0..<2))
        _ = try await sink.commit()
        try await sink.close()
        let request = try #require(origin.requests.last)
        let body = try JSONSerialization.jsonObject(with: Data(request.body)) as? [[String: Any]]
        #expect(body?.map { $0["n"] as? Int } == [0, 1])
        #expect(request.header("content-type") == "application/json")
        options.headerFile = folder.file("none")
        #expect(throws: SinkError.self) { try HTTPSink(url, options: options) }
        #expect(throws: SinkError.self) { try HTTPSink(try WebURL("https://user:secret@hook.test/")) }
    }

    /// The server recovers after far more attempts than fit into `closeMs`, but within the default limit.
    @Test("closing the webhook sink throws at its time limit if the server keeps failing")
    func closeGivesUpAtItsLimit() async throws {
        let attempts = Locked(0)
        let origin = try ScriptedOrigin { _ in
            attempts.update { $0 += 1 }
            return .response(attempts.value > 500 ? 200 : 503)
        }
        let url = try WebURL("http://127.0.0.1:\(origin.port)/")
        let sink = try HTTPSink(url, options: HTTPSink.Options(), sending: quick()) { _ in }
        try await sink.write(items(0..<1))
        await #expect(throws: SinkError.self) { try await sink.close() }
    }

    /// The sink reports the outage through its callback.
    @Test("an unreachable webhook is reported and applies backpressure, but close() still times out")
    func aServerThatIsDown() async throws {
        let port = try FreePort.next(address: "127.0.0.1")
        let troubles = Locked<[String?]>([])
        var options = HTTPSink.Options()
        options.capacity = 2
        options.batch = 1
        let url = try WebURL("http://127.0.0.1:\(port)/")
        let sink = try HTTPSink(url, options: options, sending: quick()) { trouble in
            troubles.update { $0.append(trouble) }
        }
        let written = Locked(0)
        let writing = Task {
            for number in 0..<1_000 {
                try await sink.write(items(number..<(number + 1)))
                written.update { $0 += 1 }
            }
        }
        #expect(try await eventually { !troubles.value.isEmpty })
        #expect(written.value < 100)
        let origin = try ScriptedOrigin(port: port) { _ in .response(200) }
        try await writing.value
        try await sink.close()
        #expect(try numbers(taken(origin.requests)) == Array(0..<1_000))
        #expect(troubles.value.first??.contains("127.0.0.1") == true && troubles.value.last == .some(nil))

        origin.stop()
        let other = try HTTPSink(url, options: options, sending: quick()) { _ in }
        try await other.write(items(0..<1))
        // The server stays down, so only the close limit can end this wait.
        await #expect(throws: SinkError.self) { try await other.close() }
    }
}
