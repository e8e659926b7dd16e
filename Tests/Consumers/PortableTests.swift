// Built by scripts/check-portable: a service's test on the mock.
import MocraClient
import MocraFastPathTesting
import Testing

@Test func followsARedirect() async throws {
    let mock = MockFetcher()
    try mock.on("http://catalogue/items", .redirect(to: "/v2/items"))
    try mock.on("http://catalogue/v2/items", .text("[]"))
    #expect(try await FetchClient(mock: mock).get("http://catalogue/items").text == "[]")
}
