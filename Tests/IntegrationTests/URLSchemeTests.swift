import Foundation
import TestSupport
import Testing

/// As a path, `s3://bucket/x` names a local directory `s3:`.
@Suite(.sharesMachine, .timeLimit(.minutes(5)))
struct URLSchemeTests {
    @Test(arguments: [
        "crawl http://127.0.0.1:1/ --no-state -o s3://bucket/x.jsonl",
        "crawl http://127.0.0.1:1/ --state s3://bucket/state",
        "crawl http://127.0.0.1:1/ --no-state --cache s3://bucket/cache",
        "replay --warc pages.warc -o s3://bucket/x.csv",
        "backup stream --data-dir . --destination s3://bucket/x",
        "backup snapshot --data-dir . --output s3://bucket/x.tar.zst",
        "restore backup.tar.zst --data-dir s3://bucket/x",
        "diagnostics export s3://bucket/x.tar.zst",
        "cluster certs --dir s3://bucket/tls --cluster lab one",
        "config show --set sinks.0.type=csv --set sinks.0.path=s3://bucket/{run}.csv",
    ])
    func unknownSchemeIsRefusedAndNothingIsWritten(command: String) async throws {
        let folder = try TemporaryDirectory()
        let result = try await run(
            "/usr/bin/env",
            ["-C", folder.path, try Mocra.binary()] + command.split(separator: " ").map(String.init))
        #expect(result.ending == .exited(2), "\(result.standardError)")
        #expect(result.standardError.contains(#"URL scheme "s3""#), "\(result.standardError)")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path).isEmpty)
    }
}
