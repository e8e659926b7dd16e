import Foundation
import TestSupport
import Testing

/// As a path, `gs://bucket/x` names a local directory `gs:`.
@Suite(.sharesMachine, .timeLimit(.minutes(5)))
struct URLSchemeTests {
    @Test(
        "a command given a gs:// URL in place of a path exits with 2 and writes nothing",
        arguments: [
            "crawl http://127.0.0.1:1/ --no-state -o gs://bucket/x.jsonl",
            "crawl http://127.0.0.1:1/ --state gs://bucket/state",
            "crawl http://127.0.0.1:1/ --no-state --cache gs://bucket/cache",
            "replay --warc pages.warc -o gs://bucket/x.csv",
            "backup stream --data-dir . --destination gs://bucket/x",
            "backup snapshot --data-dir . --output gs://bucket/x.tar.zst",
            "restore backup.tar.zst --data-dir gs://bucket/x",
            "diagnostics export gs://bucket/x.tar.zst",
            "cluster certs --dir gs://bucket/tls --cluster lab one",
            "config show --set sinks.0.type=csv --set sinks.0.path=gs://bucket/{run}.csv",
        ])
    func unknownSchemeIsRefusedAndNothingIsWritten(command: String) async throws {
        let folder = try TemporaryDirectory()
        let result = try await run(
            "/usr/bin/env",
            ["-C", folder.path, try Mocra.binary()] + command.split(separator: " ").map(String.init))
        #expect(result.ending == .exited(2), "\(result.standardError)")
        #expect(result.standardError.contains(#"URL scheme "gs""#), "\(result.standardError)")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }
}
