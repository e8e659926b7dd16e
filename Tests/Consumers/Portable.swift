// Built by scripts/check-portable: fetches from a public address, until its name leads to a private one.
import Foundation
import MocraClientFoundation

let url = CommandLine.arguments[1]
let page = try await FetchClient.shared.get(url).requireSuccess()
precondition(page.text == "hello\n")

// This is the hosts file of the script's own root. The same server also listens on this address.
try "127.0.0.1 site.test\n".write(toFile: "/etc/hosts", atomically: false, encoding: .utf8)
do throws(FetchError) {
    // The client uses the address that it has checked, until it looks the name up again.
    while true {
        _ = try await FetchClient.shared.get(url)
        // tidy: allow sleep because it paces the requests.
        try? await Task.sleep(for: .milliseconds(200))
    }
} catch {
    precondition(error.code == "ADDRESS_BLOCKED", error.message)
}
let inside = try await FetchClient(.internalServices).get(url)
precondition(inside.text == "hello\n")
print("the service fetched over TLS, and refused the private address")
