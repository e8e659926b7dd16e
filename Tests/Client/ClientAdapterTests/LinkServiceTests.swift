// Runs examples/link-service between curl and real servers.
import Foundation
import TestSupport
import Testing

@Suite("The example link service", .timeLimit(.minutes(10)))
struct LinkServiceTests {
    private func withService(_ arguments: [String], upstream: String, _ body: (String) async throws -> Void)
        async throws
    {
        let port = try FreePort.next()
        let service = try RunningProcess(
            Bundle.main.bundlePath + "/LinkServiceExample", arguments + ["\(port)", upstream])
        defer { service.terminate(graceMs: 100) }
        try #require(
            try await eventually { service.standardError.contains("listening") || !service.isRunning })
        try await body("http://127.0.0.1:\(port)")
        service.kill(SIGTERM)
        #expect(try await service.ended(withinMs: 60_000) == .exited(0), "\(service.standardError)")
    }

    private func curl(_ arguments: [String]) async throws -> ProcessResult {
        try await run(
            "/usr/bin/curl", ["--silent", "--noproxy", "*", "--path-as-is"] + arguments, withinMs: 240_000)
    }

    @Test("curl gets the same headers and bytes from the example proxy service as directly from nginx")
    func proxy() async throws {
        let directory = try TemporaryDirectory()
        let fill = """
            cd "$0" && mkdir files && head -c 41943040 /dev/urandom > files/large.bin
            seq 300000 > files/text.txt && cp files/text.txt files/packed.txt && gzip -k files/packed.txt
            echo secret > private.txt
            """
        try #require(try await run("/bin/sh", ["-c", fill, directory.path]).exitCode == 0)
        let nginx = try await onThread {
            let directives =
                "root \(directory.path); gzip_static on; location = /files/moved { return 302 /x; }"
            return try NginxServer([
                NginxSite(.directives(directives + " absolute_redirect off;"), gzip: true)
            ])
        }
        let gzip = ["-H", "Accept-Encoding: gzip"]
        let cases: [(path: String, options: [String], expected: String)] = [
            ("large.bin", [], "content-length: 41943040"),
            ("large.bin", ["-r", "30000000-"], "http/1.1 206"),
            ("text.txt", [], "http/1.1 200"), ("text.txt?a=%26", gzip, "content-encoding: gzip"),
            ("packed.txt", ["--compressed"], "content-encoding: gzip"),
            ("packed.txt", gzip + ["-r", "100-999"], "content-encoding: gzip"),
            ("text.txt", ["-H", "If-None-Match: *"], "http/1.1 304"), ("missing", [], "http/1.1 404"),
            ("moved", [], "location: /x"),
        ]
        try await withService([], upstream: nginx.url()) { service in
            for (path, options, expected) in cases {
                var heads: [[String]] = []
                for (base, file) in [(nginx.url(), "direct"), (service, "proxied")] {
                    let output = ["-D", "-", "-o", try directory.write(file, ""), "\(base)/files/\(path)"]
                    let result = try await curl(options + output)
                    #expect(result.exitCode == 0)
                    heads.append(Self.endToEnd(result.standardOutput))
                }
                #expect(heads[0] == heads[1] && heads[1].contains(expected), "\(path) \(options)")
                let compared = try await run(
                    "/usr/bin/cmp", [directory.file("direct"), directory.file("proxied")])
                #expect(compared.exitCode == 0, "\(path) \(options)")
            }
            for path in ["../private.txt", "%2e%2e/private.txt", "..%2fprivate.txt"] {
                #expect(
                    try await !curl([service + "/files/" + path]).standardOutput.contains("secret"), "\(path)"
                )
            }
        }
        withExtendedLifetime(nginx) {}
    }

    /// The status and the headers that a proxy must not change.
    private static func endToEnd(_ head: String) -> [String] {
        head.lowercased().split(whereSeparator: \.isNewline)
            .filter { line in !["date:", "connection:", "transfer-encoding:"].contains(where: line.hasPrefix)
            }
            .map { String($0.hasPrefix("http/") ? $0.prefix(12) : $0) }.sorted()
    }

    @Test("the example proxy service passes on a truncated body as an error, and refuses private URLs")
    func failures() async throws {
        let cut: Script = [
            .send(Script.head(200, [("Transfer-Encoding", "chunked")])), .text("4\r\nhalf\r\n"),
            .pause(ms: 200),
            .close,
        ]
        let origin = try ScriptedOrigin(["/files/cut": cut])
        try await withService([], upstream: origin.url()) { service in
            #expect(try await curl(["--fail", service + "/files/cut"]).exitCode != 0)
            let before = origin.counts.accepted
            for (link, status) in [(origin.url(), "403"), ("no-scheme", "400")] {
                let result = try await curl(["-w", "%{http_code}", service + "/preview?url=" + link])
                #expect(result.standardOutput.hasSuffix(status))
            }
            #expect(origin.counts.accepted == before)
        }
    }

    @Test("the example link-preview service follows a redirect, retries a 503 and decodes gzip")
    func preview() async throws {
        let page = #"<TITLE>Tea &amp; "cake"</TITLE><meta content="Hot" property="og:description">"#
        let packed = try await onThread { try Gzip.compress(Array(page.utf8)) }
        let origin = try ScriptedOrigin { request in
            switch request.index {
            case 0: .redirect(to: "/page")
            case 1: .response(503)
            default: .response(headers: [("Content-Encoding", "gzip")], body: packed)
            }
        }
        try await withService(["--allow-private"], upstream: origin.url()) { service in
            let text = try await curl([service + "/preview?url=" + origin.url()]).standardOutput
            #expect(
                try JSONDecoder().decode([String: String].self, from: Data(text.utf8))
                    == ["url": origin.url("/page"), "title": #"Tea & "cake""#, "description": "Hot"])
        }
    }
}
