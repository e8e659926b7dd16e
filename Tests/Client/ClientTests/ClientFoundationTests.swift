import Foundation
import MocraClientFoundation
import MocraFastPathTesting
import Testing

@Suite("Client: Foundation")
struct ClientFoundationTests {
    private struct Order: Codable, Equatable {
        var items: [[String: Int]]
    }

    @Test("Foundation's URL, Data and JSON types work in requests and responses")
    func roundTrip() async throws {
        let (mock, order) = (MockFetcher(), Order(items: [["tea": 2]]))
        try mock.on("https://a.test/v1/orders", method: "POST", .text(#"{"items":[{"tea":2}]}"#))
        let url = try #require(URL(string: "orders", relativeTo: URL(string: "https://a.test/v1/")))
        let response = try await FetchClient(mock: mock).post(url, body: .json(order)).requireSuccess()
        #expect(try response.json(Order.self) == order && URL(response.url) == url.absoluteURL)
        #expect(Data(mock.requests[0].body) == response.data)
        #expect(mock.requests[0].header("content-type") == "application/json")
        #expect(try ServerEvent(data: response.text).json() == order)
    }

    @Test("a client error's description omits the URL's query")
    func descriptions() async throws {
        let (mock, url) = (MockFetcher(), "https://a.test/x?key=secret")
        try mock.on(url, .failure(.tls), .response(404), .text(#"{"items":[{"tea":"two"}]}"#))
        let client = try FetchClient(mock: mock)
        var texts: [String] = []
        for _ in 0..<3 {
            let error = await #expect(throws: (any Error).self) {
                try await client.get(url).requireSuccess().json(Order.self)
            }
            texts.append(error?.localizedDescription ?? "")
        }
        #expect(texts[0] == "GET https://a.test/x: scripted by a mock: tls")
        #expect(texts[1] == "https://a.test/x responded with status 404")
        #expect(
            texts[2].hasPrefix(
                "the body of https://a.test/x (status 200) is not JSON for Order: $.items[0].tea"))
        #expect(
            #expect(throws: WebURLError.self) { try WebURL("") }?.localizedDescription.contains("empty")
                == true)
    }
}
