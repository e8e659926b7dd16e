// Built by scripts/check-consumer: follows a redirect. The site adds a slash to a directory's URL.
import MocraClient

let client = try FetchClient(.internalServices)
let page = try await client.get(CommandLine.arguments[1] + "library").requireSuccess()
precondition(page.redirects.count == 1 && page.url.path == "/library/" && !page.body.isEmpty)
