import Foundation
import TestSupport
import Testing

@testable import MocraSinks

@Suite("Sinks: bytes after the committed end")
struct UncommittedTailTests {
    private static let lines = (0..<4).map { Array("{\"n\":\($0),\"text\":\"a,\\n\($0)\"}\n".utf8) }

    @Test(
        "a resume accepts data after an output file's last commit only if the run itself wrote it",
        arguments: ["a.jsonl", "a.json", "a.csv", "a.tsv", "a.jsonl.gz", "a.csv.zst"], [0, 2])
    func everyCut(name: String, committed: Int) throws {
        let directory = try TemporaryDirectory()
        let path = directory.file(name)
        var options = OutputForm(name: name, columns: name.contains("sv") ? .ofFirstItems : nil).options
        options.isArray = name == "a.json"
        let file = try ItemFile(path: path, appending: false, options)
        try file.write(Array(Self.lines[..<committed].joined()))
        _ = try file.commit()
        let end = try #require(file.files.end)
        let pending = Array(Self.lines[committed...])
        try file.write(Array(pending.joined()))
        try file.close()
        let whole = try readBytes(path)

        func check(_ bytes: [UInt8], _ pending: [[UInt8]]) throws {
            try directory.write(name, bytes)
            let claim = OutputClaim(end: end, wholeDigest: nil, mayBeAhead: false) { pending }
            try ItemFile(path: path, appending: true, options).check(claim)
        }
        for length in end.length...whole.count { try check(Array(whole[..<length]), pending) }
        try check(whole + [0, 0, 0], pending)
        #expect(throws: SinkError.self) { try check(whole + Array("mine\n".utf8), pending) }
        #expect(throws: SinkError.self) { try check(whole, pending.dropLast()) }
        #expect(throws: SinkError.self) { try check([0x20] + whole, pending) }
    }
}
