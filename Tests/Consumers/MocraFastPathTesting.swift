// Built by scripts/check-consumer: fetches from a mock.
import Foundation
import MocraFastPath
import MocraFastPathTesting

let mock = MockFetcher()
try mock.on(CommandLine.arguments[1], .text("hello"))
let response = try await mock.response(for: FetchRequest(WebURL(CommandLine.arguments[1])))
precondition(response.status == 200 && mock.requests.count == 1)
