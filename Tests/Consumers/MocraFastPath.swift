// Built by scripts/check-consumer: fetches the URL in the first argument.
import Foundation
import MocraFastPath

var configuration = FetchConfiguration()
configuration.addressPolicy = .any
let fetcher = try Fetcher(configuration)
let response = try await fetcher.response(for: FetchRequest(WebURL(CommandLine.arguments[1])))
precondition(response.status == 200)
await fetcher.shutdown()

// MocraMessaging's declarations come with this import, also under this module's name.
let queue = MocraFastPath.BoundedQueue<[UInt8]>(capacity: 1)
try await queue.send(MessagePackEncoder().encode(response.status))
precondition(queue.tryReceive() == [0xcc, 200])
