import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Ranking domains")
struct DomainRankingTests {
    @Test("a ranking is the same however few domains it may buffer", arguments: [0, 1, 3, 100])
    func smallBuffers(bufferedMax: Int) throws {
        let domains = [2, 9, 2, 5, 0, 5, 2, 7].enumerated().map { number, pages in
            DomainSummary("d\(number)", DomainTally(pages: pages))
        }
        var lines: [String] = []
        try DomainRanking(order: .weight, scan: { _ = domains.allSatisfy($0) }, bufferedMax: bufferedMax)
            .forEach { rank, summary in
                lines.append("\(rank) \(summary.domain)")
                return true
            }
        #expect(lines == ["1 d1", "2 d7", "3 d3", "3 d5", "5 d0", "5 d2", "5 d6", "8 d4"])
    }
}
