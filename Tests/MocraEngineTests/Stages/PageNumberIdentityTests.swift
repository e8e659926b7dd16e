import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct PageNumberIdentityTests {
    private let store = MemoryStore()
    private let keys = HistoryKeys(prefix: [])
    private let plain = HistoryPass.id(of: "http://a.test/day/4", step: "page")

    private func id(atNumber number: Int, method: String = "GET") throws -> HistoryKeys.ID {
        let pass = HistoryPass(
            try CompiledModule(SpiderModule(spider: OneStepSpider())), account: "",
            HistoryReader(store: store, keys: keys), HistoryHeader(), scope: 0, isPartial: false,
            confirmsRemovals: false, restoredAt: 0)
        var request: Request = "http://a.test/day/4"
        request.method = method
        request.notes[PaginationHistory.numberNote] = number
        return pass.id(of: request, step: 0)
    }

    @Test("a page's place in its list is no part of its id")
    func newHistory() throws {
        #expect(try id(atNumber: 3) == plain)
    }

    @Test("the pages that one button turns have ids of their own")
    func equalSubmissions() throws {
        #expect(try id(atNumber: 2, method: "POST") != id(atNumber: 3, method: "POST"))
    }

    @Test("a page keeps the id that 0.8.0 gave it, also after it has moved", arguments: [2, 3, 4, 40])
    func releasedHistory(number: Int) throws {
        let released = HistoryKeys.ID(host: plain.host, hash: plain.hash.mixed(with: HistoryKeys.hash("3")))
        var batch = StoreBatch()
        batch.put(
            HistoryKeys.table, keys.row(.page, released),
            PageRow(url: "http://a.test/day/4", step: "page").bytes)
        try store.write(batch, durably: false)
        #expect(try id(atNumber: number) == released)
    }
}
