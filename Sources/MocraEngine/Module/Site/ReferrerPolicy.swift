import MocraFastPath

/// How much of its URL a page reveals to the hosts of its assets.
///
/// Source: Referrer Policy (w3.org/TR/referrer-policy), sections 3 and 8.
enum ReferrerPolicy: String {
    case noReferrer = "no-referrer"
    case noReferrerWhenDowngrade = "no-referrer-when-downgrade"
    case sameOrigin = "same-origin"
    case origin
    case strictOrigin = "strict-origin"
    case originWhenCrossOrigin = "origin-when-cross-origin"
    case strictOriginWhenCrossOrigin = "strict-origin-when-cross-origin"
    case unsafeURL = "unsafe-url"

    private static let usual: ReferrerPolicy = .strictOriginWhenCrossOrigin
    private static let note: RequestNote<String> = RequestNote(.referrerPolicy)
    /// The names that only a `meta` element may have.
    private static let legacy: [String: ReferrerPolicy] = [
        "never": .noReferrer, "always": .unsafeURL, "default": usual,
        "origin-when-crossorigin": .originWhenCrossOrigin,
    ]

    init?(named name: String) { self.init(rawValue: name[...].trimmed.lowercased()) }

    /// The last valid policy wins, and a page's `meta` elements come after its headers.
    init(of response: borrowing Response, _ document: HTMLDocument?, default earlier: ReferrerPolicy? = nil) {
        var policy: ReferrerPolicy = earlier ?? Self.usual
        response.forEachHeader { name, value in
            guard name.lowercased() == "referrer-policy" else { return }
            for token in value.split(separator: ",") { policy = Self(named: String(token)) ?? policy }
        }
        for name in document?.css("meta[name='referrer' i]::attr(content)").nodes.map(\.text) ?? [] {
            policy = Self(named: name) ?? Self.legacy[name.lowercased()] ?? policy
        }
        self = policy
    }

    init(storedIn request: Request) {
        self = request.notes[Self.note].flatMap(Self.init(named:)) ?? Self.usual
    }

    func store(in request: inout Request) {
        if self != Self(storedIn: request) { request.notes[Self.note] = rawValue }
    }

    /// Nil for no header.
    func referrer(_ page: WebURL, to target: WebURL) -> String? {
        let origin: String = page.origin + "/"
        let whole: String = page.href.utf8.count > 4_096 ? origin : page.origin + page.requestTarget
        let (isSameOrigin, isDowngrade) = (page.origin == target.origin, page.isSecure && !target.isSecure)
        switch self {
        case .noReferrer: return nil
        case .noReferrerWhenDowngrade: return isDowngrade ? nil : whole
        case .sameOrigin: return isSameOrigin ? whole : nil
        case .origin: return origin
        case .strictOrigin: return isDowngrade ? nil : origin
        case .originWhenCrossOrigin: return isSameOrigin ? whole : origin
        case .strictOriginWhenCrossOrigin: return isSameOrigin ? whole : isDowngrade ? nil : origin
        case .unsafeURL: return whole
        }
    }
}
