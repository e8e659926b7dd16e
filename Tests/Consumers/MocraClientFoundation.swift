// Built by scripts/check-consumer: fetches a Foundation URL.
import Foundation
import MocraClientFoundation

let page = try await FetchClient(.internalServices).get(URL(string: CommandLine.arguments[1])!)
precondition(page.isSuccess && !page.data.isEmpty)
