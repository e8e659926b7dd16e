// CSV formula escaping, and what sinks restore when a run resumes.

import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine
@testable import MocraSinks

@Suite("CSV escaping and sink resumption")
struct SinkResumptionTests {
    @Test("CSV output escapes formulas but not numbers")
    func formulasBecomeTextAndNumbersStay() throws {
        var table = CSVTable(.only(["@a"]))
        #expect(table.header == Array("'@a\r\n".utf8))
        try table.adopt(["'@a"])
        for (json, cell) in [
            (#""=1+1""#, "'=1+1"), (#""+49 30""#, "+49 30"), (#""-2+3""#, "'-2+3"), (#"" @x""#, "' @x"),
            (#""\tx""#, "\"'\tx\""), ("-5", "-5"), (#""-5.20""#, "-5.20"), (#""a=b""#, "a=b"),
        ] {
            let row = try table.rows(Array("{\"@a\":\(json)}\n".utf8))
            #expect(String(decoding: row, as: UTF8.self) == cell + "\r\n")
        }
    }

    @Test(
        "a CSV file begun by the first release is resumed without formula escaping",
        arguments: ["csv:a.csv", "jsonl:a.jsonl"])
    func csvFromTheFirstReleaseStaysUnescaped(storedSink: String) async throws {
        let folder = try TemporaryDirectory()
        let store = MemoryStore()
        var batch = StoreBatch()
        batch.put(.meta, Outbox.key, Outbox.Position(sinks: [storedSink: .init(sequence: 1)]).bytes)
        try store.write(batch, durably: true)
        let sink = try CSVSink(path: folder.file("a.csv"))
        try SinkResumption.restore([sink], from: store)
        #expect(sink.escapesFormulas == storedSink.hasPrefix("jsonl"))
        try await sink.close()
    }

    @Test("an item that a sink refuses both before and after a crash is counted once")
    func anItemRefusedAgainAfterACrashCountsOnce() throws {
        let folder = try TemporaryDirectory()
        let run = RunIdentifier(high: 1, low: 2)
        let path = try folder.write("refused", "{\"_mocra_id\":\"other-1-0\"}\n")
        for commits in [[9, 10], [8, 10, 11]] {
            let refused = RefusedItems(place: "hook", path: path)
            try refused.restore(run)
            for id in commits.map({ "\(run)-\($0)-0" }) {
                let json = Array("{\"_mocra_id\":\"\(id)\"}".utf8)
                try refused.add(OutgoingItem(identity: id, json: json), reason: "422")
            }
            #expect(refused.warnings.first?.count == (commits.count == 2 ? 2 : 4))
        }
    }
}
