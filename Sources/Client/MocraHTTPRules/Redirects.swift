/// The rules of a redirect. Source: RFC 9110 §15.4, RFC 9110 §10.2.2; Fetch Standard, "HTTP-redirect fetch".
package enum Redirects {
    /// The statuses that are followed as redirects.
    package static let statuses: Set<Int> = [301, 302, 303, 307, 308]

    /// Whether a header must be dropped together with the request's body.
    package static func isBoundToBody(_ name: String) -> Bool {
        let name = name.lowercased()
        return name.hasPrefix("content-") || name == "idempotency-key"
    }

    /// Whether a header must be dropped on a cross-origin redirect: credentials, recognized by common names,
    /// and headers that identify the origin or referrer.
    package static func isBoundToOrigin(_ name: String) -> Bool {
        let name = name.lowercased()
        return switch name {
        case "cookie", "host", "origin", "referer": true
        default: name.hasSuffix("key") || ["auth", "token", "secret"].contains { name.contains($0) }
        }
    }
}
