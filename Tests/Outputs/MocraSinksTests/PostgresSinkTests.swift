// The Postgres sink against a real server. Each item must be stored exactly once, despite failures.

import Foundation
import MocraFastPath
import TestSupport
import Testing

@testable import MocraSinks

private struct Words: JSONRepresentable {
    var n: Int
    var text = ""

    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("n", n)
        writer.field("text", text)
        writer.endObject()
    }
}

private func items(_ range: Range<Int>, of row: Int, _ text: String = "") -> ItemBatch {
    var batch = ItemBatch()
    for number in range { batch.append(Words(n: number, text: text)) }
    return batch.identified(by: "run-\(row)")
}

private func quick() -> ItemSenderOptions {
    var options = ItemSenderOptions()
    options.schedule = .fullJitter(baseMs: 20, maxMs: 100)
    options.breaker.openMs = 10
    options.breaker.openMsMax = 50
    options.closeMs = 500
    return options
}

@Suite("Postgres sink", .serialized, .timeLimit(.minutes(5)))
struct PostgresSinkTests {
    private func server() async throws -> (PostgresServer, TemporaryDirectory, PostgresSink.Options) {
        let server = try await onThread { try PostgresServer() }
        let folder = try TemporaryDirectory()
        var options = PostgresSink.Options()
        options.dsnFile = try folder.write("dsn", server.dsn + "\n")
        options.batch = 25
        return (server, folder, options)
    }

    @Test("items written twice to Postgres are stored once")
    func eachItemOnce() async throws {
        var (server, folder, options) = try await server()
        _ = folder
        options.table = "public.Odd \"name\""
        for round in 0..<2 {
            let sink = try PostgresSink(options: options, sending: quick()) { _ in }
            // The second round repeats the first one's items, and adds more.
            for row in 0..<(20 + round * 10) { try await sink.write(items(row * 3..<row * 3 + 3, of: row)) }
            #expect(try await sink.commit() == nil)
            try await sink.close()
        }
        let table = #""Odd ""name""""#
        let found = try server.query("SELECT count(*), count(DISTINCT item->'n'), max(id) FROM \(table)")
        #expect(found == "90|90|run-9-2")
        // Characters that jsonb refuses, or that terminate a string.
        let sink = try PostgresSink(options: options, sending: quick()) { _ in }
        try await sink.write(items(100..<101, of: 100, "a\0b\\u0000 \"é漢🍺\n"))
        _ = try await sink.commit()
        try await sink.close()
        let text = try server.query(
            "SELECT encode(convert_to(item->>'text', 'UTF8'), 'hex') FROM \(table) WHERE id = 'run-100-0'")
        let wanted = "a\u{FFFD}b\\u0000 \"é漢🍺\n".utf8.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
        #expect(text == wanted.joined())
    }

    /// A lone surrogate and a number too large for Postgres, next to a valid item.
    @Test("the Postgres sink repairs JSON values that jsonb refuses, or stores them as text")
    func valuesWithoutAPlace() async throws {
        struct Raw: JSONRepresentable {
            var json: String
            func writeJSON(to writer: inout JSONWriter) { writer.raw(Array(json.utf8).span) }
        }
        let (server, folder, options) = try await server()
        _ = folder
        let sink = try PostgresSink(options: options, sending: quick()) { _ in }
        var batch = ItemBatch()
        for json in [#"{"a":"\ud83d \ud83d\ude00 \ude00"}"#, #"{"a":1e200000}"#, #"{"a":"good"}"#] {
            batch.append(Raw(json: json))
        }
        try await sink.write(batch.identified(by: "run-1"))
        _ = try await sink.commit()
        try await sink.close()
        let texts = try server.query("SELECT coalesce(item->>'a', item #>> '{}') FROM items ORDER BY id")
        let lines = texts.split(separator: "\n")
        #expect(lines.count == 3 && lines[0] == "\u{FFFD} \u{1F600} \u{FFFD}" && lines[2] == "good")
        #expect(lines[1].hasPrefix(#"{"a":1e200000"#))
    }

    /// The server is killed repeatedly during the writes, and stays down for a while.
    @Test("each item is stored once although Postgres is killed repeatedly")
    func aServerThatDies() async throws {
        let (server, folder, options) = try await server()
        _ = folder
        let troubles = Locked<[String?]>([])
        let sink = try PostgresSink(options: options, sending: quick()) { trouble in
            troubles.update { $0.append(trouble) }
        }
        let written = Locked(0)
        let writing = Task {
            for row in 0..<3_000 {
                try await sink.write(items(row * 2..<row * 2 + 2, of: row))
                written.update { $0 = row }
            }
            _ = try await sink.commit()
            try await sink.close()
        }
        for count in [300, 900, 1_500] {
            #expect(try await eventually(withinMs: 60_000) { written.value > count })
            let before = troubles.value.count
            try await onThread { server.stop() }
            #expect(try await eventually(withinMs: 30_000) { troubles.value.count > before })
            try await onThread { try server.start() }
        }
        try await writing.value
        #expect(try server.query("SELECT count(*), count(DISTINCT item->'n') FROM items") == "6000|6000")
        #expect(troubles.value.last == .some(nil))
    }

    @Test("an incompatible table or invalid options fail the Postgres sink")
    func whatNoTryMends() async throws {
        var (server, folder, options) = try await server()
        _ = folder
        _ = try server.query("CREATE TABLE other (id int PRIMARY KEY, item jsonb)")
        options.table = "other"
        let sink = try PostgresSink(options: options, sending: quick()) { _ in }
        try await sink.write(items(0..<1, of: 1))
        let error = await #expect(throws: SinkError.self) { _ = try await sink.commit() }
        #expect(
            error?.description.contains("items to the Postgres table other: ERROR") == true)
        await #expect(throws: SinkError.self) { try await sink.close() }
        options.table = "a.b.c"
        #expect(throws: SinkError.self) { try PostgresSink(options: options) }
        options.table = "items"
        options.dsnFile = folder.file("none")
        #expect(throws: SinkError.self) { try PostgresSink(options: options) }
    }

    /// The password changes while the sink is open.
    @Test("the Postgres sink follows a password change, and close() times out on a hung server")
    func passwordsAndEnds() async throws {
        let (server, folder, options) = try await server()
        let isRetrying = Locked(false)
        let sink = try PostgresSink(options: options, sending: quick()) { _ in isRetrying.set(true) }
        try await sink.write(items(0..<1, of: 0))
        _ = try await sink.commit()
        try folder.write("dsn", server.dsn.replacing("secret", with: "wrong"))
        _ = try server.query(
            "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE query LIKE 'INSERT%'")
        try await sink.write(items(0..<1, of: 1))
        let commit = Task { try await sink.commit() }
        #expect(try await eventually { isRetrying.value })
        _ = unsafe rename(try folder.write("new", server.dsn), folder.file("dsn"))
        #expect(try await commit.value == nil)
        try await sink.close()
        let silent = try ScriptedOrigin(onConnect: { _ in [.hold] }, answer: { _ in [.hold] })
        try folder.write("dsn", "host=127.0.0.1 port=\(silent.port) user=x")
        // Only `closeMs` can end this attempt to connect.
        var patient = options
        patient.timeoutMs = 900_000
        let hanging = try PostgresSink(options: patient, sending: quick()) { _ in }
        try await hanging.write(items(0..<1, of: 1))
        await #expect(throws: SinkError.self) { try await hanging.close() }
    }
}
