package import MocraFastPath

/// How much a request header may reveal, by its name.
package enum HeaderPrivacy: Sendable {
    /// Any host may get it.
    case harmless
    /// It describes one request or its body, and has no secret.
    case technical
    /// Any other name may have a secret, so only the user's own sites get it.
    case unknown
    /// A credential, or a header that names its origin. Only that origin gets it.
    case bound

    package init(of name: String) {
        let name: String = name.lowercased()
        if name == "referer" {
            self = .harmless
        } else if Redirects.isBoundToOrigin(name) {
            self = .bound
        } else if name.hasPrefix("accept") || Self.harmlessNames.contains(name) {
            self = .harmless
        } else if name.hasPrefix("content-") || name.hasPrefix("sec-") || Self.technicalNames.contains(name) {
            self = .technical
        } else {
            self = .unknown
        }
    }

    private static let harmlessNames: Set<String> = [
        "user-agent", "from", "cache-control", "pragma", "if-match", "if-none-match", "if-modified-since",
        "if-unmodified-since", "if-range",
    ]
    private static let technicalNames: Set<String> = [
        "range", "x-requested-with", "x-microsoftajax", "upgrade-insecure-requests", "dnt", "priority",
        "connection", "te", "expect",
    ]
}

extension HeaderField {
    package var privacy: HeaderPrivacy { HeaderPrivacy(of: name) }

    /// Whether its value may be a credential.
    package var maySecret: Bool {
        switch privacy {
        case .harmless, .technical: false
        case .unknown: true
        case .bound: !["host", "origin", "idempotency-key"].contains(name.lowercased())
        }
    }
}
