// Replay of archives as other tools write them.
import Foundation
import TestSupport
import Testing

@Suite("Archives of other tools", .sharesMachine)
struct ForeignArchiveTests {
    enum Layout: CaseIterable { case plain, gzipPerRecord, gzipWhole }

    private static let head = "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n"

    private func record(
        _ kind: String, _ path: String, day: Int = 5, _ fields: [String] = [], _ block: String,
        excess: Int = 0
    ) -> String {
        let lines = [
            "WARC/1.0", "WARC-Type: \(kind)", "WARC-Target-URI: <http://a.test/\(path)>",
            "WARC-Date: 2024-05-0\(day)T10:00:00.25Z", "Content-Length: \(block.utf8.count + excess)",
        ]
        return (lines + fields + ["", block, "", ""]).joined(separator: "\r\n")
    }

    private func page(_ title: String, _ fields: String = "") -> String {
        "\(Self.head)\(fields)\r\n<title>\(title)</title>"
    }

    /// Each item as `path=title`, with `…` if it is truncated.
    private func replay(_ layout: Layout, _ files: [String]...) async throws -> (
        items: String, result: ProcessResult
    ) {
        struct Item: Decodable {
            var url: String
            var title: String?
            var truncated: Bool?
        }
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        var arguments = ["replay", "--quiet"]
        for (number, records) in files.enumerated() {
            let parts: [[UInt8]] = (layout == .gzipPerRecord ? records : [records.joined()]).map {
                Array($0.utf8)
            }
            let bytes: [UInt8] = try await onThread {
                layout == .plain ? parts[0] : try parts.flatMap(Gzip.compress)
            }
            arguments += ["--warc", try directory.write("\(number).warc", bytes)]
        }
        let result = try await Mocra.run(arguments)
        let items = try result.standardOutput.split(separator: "\n").map { line -> String in
            let item = try JSONDecoder().decode(Item.self, from: Data(line.utf8))
            let mark = item.truncated == true ? "…" : ""
            return "\(item.url.trimmingPrefix("http://a.test/"))=\(item.title ?? "")\(mark)"
        }
        return (items.joined(separator: " "), result)
    }

    @Test("a WARC replay finds a revisit record's original in a later file", arguments: Layout.allCases)
    func revisits(_ layout: Layout) async throws {
        let (head, uri) = (Self.head + "\r\n", "WARC-Refers-To-Target-URI: http://a.test/p")
        let base32 = "WARC-Payload-Digest: sha1:VGMT4NSHA2AWVOR6EVYXQUGCNSONBWE5"
        let hex = "WARC-Payload-Digest: SHA-1:a9993e364706816aba3e25717850c26c9cd0d89d"
        let profile = "WARC-Profile: http://netpreserve.org/warc/1.0/revisit/server-not-modified"
        let revisits = [
            record("revisit", "id", ["WARC-Refers-To: <urn:x:2>"], head),
            record("revisit", "date", [uri, "WARC-Refers-To-Date: 2024-05-01T10:00:00Z"], head),
            record("revisit", "digest", [base32], ""), record("revisit", "hex", [hex], head),
            record("revisit", "uri", [uri, profile], "HTTP/1.1 304 Not Modified\r\n\r\n"),
            record("revisit", "absent", [uri, "WARC-Refers-To-Date: 2020-01-01T10:00:00Z"], head),
        ]
        let originals = [
            record("response", "p", day: 1, [], page("one")),
            record("response", "p", day: 2, ["WARC-Record-ID: <urn:x:2>"], page("two")),
            record("response", "p", day: 9, [base32], page("nine")),
        ]
        let (items, result) = try await replay(layout, revisits, originals)
        #expect(items == "id=two date=one digest=nine hex=nine uri=two p=nine")
        #expect(result.exitCode == 1 && result.standardError.contains("/absent"))
    }

    @Test("a replay skips and reports bad WARC records", arguments: Layout.allCases)
    func badRecords(_ layout: Layout) async throws {
        var bad = [
            record("response", "short", [], page("x"), excess: -2), "junk\r\n",
            record("response", "twice", ["Content-Length: 1"], page("x")),
            String(record("response", "crash", [], "").prefix(80)),
        ]
        // In a single gzip stream, a much too large length would also consume the following records.
        for excess in layout == .gzipWhole ? [30, 5_000] : [30, 1 << 40] {
            bad.append(record("response", "long", [], page("x"), excess: excess))
        }
        let records = bad.enumerated().flatMap { [$1, record("response", "\($0)", [], page("ok"))] }
        let (items, result) = try await replay(layout, records + [record("response", "0", [], "no HTTP")])
        #expect(items == bad.indices.map { "\($0)=ok" }.joined(separator: " "))
        #expect(result.exitCode == 1)
        #expect(result.standardError.contains("damaged sections: \(bad.count), unreadable responses: 1"))
    }

    @Test("a WARC replay uses a URL's last good capture, despite damaged records and later failed ones")
    func repeatedCaptures() async throws {
        let records = [
            "\0\0\0\r\n", record("response", "a", [], page("old")), record("response", "a", [], page("new")),
            record("response", "a", [], "HTTP/1.1 503 Busy\r\n\r\nlater"),
            record("response", "a", [], Self.head + "\r\n"),
            record("response", "b", [], page("kept")),
            record("revisit", "b", ["WARC-Refers-To: <urn:x:1>"], ""),
        ]
        let (items, result) = try await replay(.plain, records)
        #expect(items == "a=new b=kept")
        #expect(result.standardError.contains("repeated captures skipped: 3"))
        #expect(result.standardError.contains("damaged sections: 1, unreadable responses: 1"))
    }

    @Test("a WARC replay reads bodies in any encoding or framing, and flags incomplete ones")
    func bodies() async throws {
        let records = [
            record("response", "gzip", [], page("a", "Content-Encoding: gzip\r\n")),
            record("response", "br", [], page("b", "Content-Encoding: br\r\n")),
            record("response", "interim", [], "HTTP/1.1 100 Continue\r\n\r\n" + page("c")),
            record("resource", "file", ["Content-Type: text/html"], "<title>d</title>"),
            record(
                "response", "sloppy", [],
                "\r\nhttp/2  200OK\rContent-Type: text/html\r\r\n\r\n<title>e</title>"),
            record("response", "marked", ["WARC-Truncated: time"], page("f")),
            record("response", "short", [], page("g", "Content-Length: 99\r\n")),
            record(
                "response", "chunk", [],
                Self.head + "Transfer-Encoding: chunked\r\n\r\n99\r\n<title>h</title>"),
        ]
        let (items, result) = try await replay(.plain, records)
        #expect(items == "gzip=a br=b interim=c file=d sloppy=e marked=f… short=g… chunk=h…")
        expectEnded(result, ExitCode.done)
    }
}
