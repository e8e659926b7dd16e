// The dashboard's embedded files, compared with their sources.
import Foundation
import TestSupport
import Testing

@Suite("Dashboard files")
struct DashboardFileTests {
    @Test("the API serves every dashboard file unchanged, even at the lowest API rate limit")
    func embedded() async throws {
        let node = try await TestNode(
            TestNode.titles(), in: TemporaryDirectory(), environment: ["MOCRA_API__RATE_LIMIT": "1"])
        let folder = TestData.packageRoot + "/Sources/Cluster/CMocraDashboard/web/"
        let names = try FileManager.default.contentsOfDirectory(atPath: folder)
        try #require(names.contains("index.html"))
        for name in names where [".html", ".css", ".js"].contains(where: name.hasSuffix) {
            let response = try await node.ask(name == "index.html" ? "/" : "/dashboard/" + name, key: nil)
            let isCurrent = try response.text == readText(folder + name)
            #expect(isCurrent, "\(name): status \(response.status)")
        }
        try await node.stop()
    }
}
