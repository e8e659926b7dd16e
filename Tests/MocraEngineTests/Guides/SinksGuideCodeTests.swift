// Compiles the Swift code of docs/guides/sinks.md.
import Foundation
import MocraEngine
import TestSupport
import Testing

@Suite("Sinks: the guide's code") struct SinksGuideCodeTests {
    private func guide(_ engine: Engine) throws {
        try engine.add(JSONLinesSink(path: "items.jsonl.zst", rotateBytes: 100_000_000))
        try engine.add(CSVSink(path: "items.csv", columns: .atLeast(["url", "title"])))
        try engine.add(WARCSink(path: "pages.warc.gz", facts: [("operator", "Example Library")]))
    }

    @Test func `the sinks guide matches the code compiled in this file`() throws {
        let guide = try readText(TestData.packageRoot + "/docs/guides/sinks.md")
        let here = try readText(#filePath)
        let code = guide.components(separatedBy: "```swift\n")[1].components(separatedBy: "```")[0]
        for line in code.split(separator: "\n") { #expect(here.contains("        \(line)\n"), "\(line)") }
    }
}
