// Runs the commands of docs/guides/sinks.md and warc.md, in order, in one directory.
import Foundation
import TestSupport
import Testing

@Suite("The guide to sinks", .sharesMachine)
struct SinksGuideTests {
    @Test("the commands in the sinks and WARC guides work")
    func commands() async throws {
        let folder = TestData.packageRoot + "/docs/guides/"
        let guide = try readText(folder + "sinks.md") + readText(folder + "warc.md")
        let blocks = guide.components(separatedBy: "```sh\n").dropFirst().map {
            $0.components(separatedBy: "```")[0]
        }
        #expect(blocks.count == 7)
        let links = (0..<60).map { "<a href=\"/page/\($0)\">\($0)</a>" }.joined()
        let origin = try ScriptedOrigin { request in
            .html("<title>\(request.target)</title><h1>About \(request.target)</h1>" + links)
        }
        let directory = try TemporaryDirectory(prefix: "mocra-guide")
        // The guide assumes a public site, with one request per second.
        let mocra = """
            mocra() {
                local more=()
                [ "$1" != crawl ] || more=(--allow-private --delay 0 --quiet)
                "\(try Mocra.binary())" "$@" "${more[@]}"
            }
            # The guide's remote archive is the one that an earlier block has written.
            curl() { cat pages.warc.gz; }
            PATH="\(TestData.packageRoot)/.build/python/bin:$PATH"
            set -euo pipefail

            """
        var output = ""
        for block in blocks {
            let script = mocra + block.replacing("https://docs.example.org/", with: origin.url("/"))
            let result = try await run(
                "/bin/bash", ["-c", "cd \"$1\"\n" + script, "guide", directory.path], withinMs: 120_000)
            #expect(result.exitCode == 0, "\(block)\n\(result.standardError)")
            output += result.standardOutput
        }
        #expect(output.contains("{\"url\":\"\(origin.url("/"))") && output.contains("\n61\n"))
        #expect(output.contains("url,status,title\r\n"))
        #expect(output.contains("part-00002.jsonl\n"))
        #expect(try readText(directory.file("text.jsonl")).contains("About /page/7"))
        let headings = try readText(directory.file("headings.csv"))
        #expect(headings.contains("\(origin.url("/page/7")),About /page/7\r\n"))
        #expect(headings.split(separator: "\r\n").count == 62)
    }
}
