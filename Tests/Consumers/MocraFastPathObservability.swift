// Built by scripts/check-consumer: fetches the URL in the first argument through an observer.
import Foundation
import MocraFastPath
import MocraFastPathObservability

var configuration = FetchConfiguration()
configuration.addressPolicy = .any
let fetcher = try Fetcher(configuration)
let response = try await ObservedFetcher(fetcher).response(
    for: FetchRequest(WebURL(CommandLine.arguments[1])))
precondition(response.status == 200)
await fetcher.shutdown()
