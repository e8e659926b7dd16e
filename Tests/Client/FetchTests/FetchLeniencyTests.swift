// Responses that browsers read although they are malformed, and media bodies that are not downloaded.
import MocraFastPath
import TestSupport
import Testing

@Suite("Lenient responses", .needsRing, .timeLimit(.minutes(10)))
struct FetchLeniencyTests {
    @Test(
        "response headers are readable after hundreds of others, and Location loses no raw bytes",
        arguments: [0, 400])
    func values(after count: Int) async throws {
        let rows: [(name: String, sent: [UInt8], read: String?)] = [
            ("location", [0x2F, 0xE9, 0x3F, 0xC3, 0xA9, 0x01, 0x61], "/%E9?%C3%A9%01a"),
            ("refresh", Array("0; url=/é".utf8), "0; url=/é"), ("etag", [0x61, 0x1B, 0x62], "a b"),
            ("server", [0xE9], "\u{FFFD}"), ("set-cookie", [0x61, 0x3D, 0x01, 0x62], nil),
        ]
        var head = Array("HTTP/1.1 302 Found\r\n\(String(repeating: "A: b\r\n", count: count))".utf8)
        for row in rows { head += Array("\(row.name): ".utf8) + row.sent + [0x0D, 0x0A] }
        let origin = try ScriptedOrigin(["/": [.send(head), .text("Content-Length: 0\r\n\r\n")]])
        try await withFetcher { fetcher in
            let response = try await fetcher.fetch(FetchRequest(try WebURL(origin.url())))
            let fields = Fetched(response).fields
            #expect(fields.count == count + rows.count)
            for row in rows {
                let (found, listed) = (response.header(row.name), fields.first { $0.name == row.name }?.value)
                #expect(found == row.read && listed == row.read)
            }
        }
    }

    @Test(
        "a truncated gzip or deflate body is accepted only if just its trailer is missing",
        arguments: ["gzip", "deflate"])
    func cutBodies(coding: String) async throws {
        let plain = Array((0..<80).map { "\($0 * $0) " }.joined().utf8)
        let whole = try await onThread { try coding == "gzip" ? Gzip.compress(plain) : Gzip.deflate(plain) }
        let origin = try ScriptedOrigin { request in
            let cut = Int(request.target.dropFirst()) ?? 0
            return .response(headers: [("Content-Encoding", coding)], body: Array(whole.dropLast(cut)))
        }
        try await withFetcher { fetcher in
            for cut in 1..<whole.count {
                if cut <= (coding == "gzip" ? 8 : 4) {
                    let fetched = try await fetcher.get(origin.url("/\(cut)"))
                    #expect(fetched.body == plain && !fetched.isTruncated)
                } else {
                    #expect(try await fetcher.failure(origin.url("/\(cut)"))?.code == "DECODE")
                }
            }
        }
    }

    @Test("gzip that was flushed but never finished is delivered as truncated")
    func flushedBody() async throws {
        let header: [UInt8] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3]
        let blocks: [UInt8] = [0, 2, 0, 0xFD, 0xFF, 0x6F, 0x6B, 0, 0, 0, 0xFF, 0xFF]
        let origin = try ScriptedOrigin([
            "/": .response(headers: [("Content-Encoding", "gzip")], body: header + blocks)
        ])
        try await withFetcher { fetcher in
            let fetched = try await fetcher.get(origin.url())
            #expect(fetched.text == "ok" && fetched.isTruncated)
        }
    }

    @Test("with mediaBytesMax, only the bodies of large, successful media responses are skipped")
    func media() async throws {
        let rows: [(type: String, status: Int, size: Int, hasLength: Bool, read: Int)] = [
            ("video/mp4", 200, 101, true, 0), ("Application/PDF; a=b", 200, 500, true, 0),
            ("audio/mpeg", 200, 500, false, 100), ("image/png", 200, 100, true, 100),
            ("image/png", 200, 100, false, 100), ("image/svg+xml", 200, 500, true, 500),
            ("text/html", 200, 500, false, 500), ("application/json", 200, 500, true, 500),
            ("", 200, 500, true, 500), ("video/mp4", 404, 500, true, 500),
        ]
        try await withFetcher { fetcher in
            for row in rows {
                let length = row.hasLength ? "Content-Length: \(row.size)\r\n" : ""
                let head = "HTTP/1.1 \(row.status) \r\nContent-Type: \(row.type)\r\n\(length)\r\n"
                let body: Script =
                    row.read == 0 ? [.hold] : [.text(String(repeating: "x", count: row.size)), .close]
                let origin = try ScriptedOrigin(["/": Script([.text(head)]) + body])
                defer { origin.stop() }
                var request = FetchRequest(try WebURL(origin.url()))
                request.mediaBytesMax = 100
                let response = try await fetcher.fetch(request)
                let (bytes, flags) = (response.bodyBytes, [response.isTruncated, response.isBodySkipped])
                let isSkipped = row.read < row.size
                #expect(bytes == row.read && flags == [isSkipped, isSkipped], "\(row)")
            }
        }
    }
}
