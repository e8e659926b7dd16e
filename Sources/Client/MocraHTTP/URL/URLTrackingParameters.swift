/// A case-insensitive set of tracking parameter names and name prefixes.
public struct URLTrackingParameters: Sendable, Hashable {
    private let names: Set<String>
    private let prefixes: [String]

    /// Creates a set. A name that ends in `*` is a prefix, as in `utm_*`.
    public init(_ names: [String]) {
        let lowered = names.map { $0.lowercased() }
        self.names = Set(lowered.filter { !$0.hasSuffix("*") })
        prefixes = Set(lowered.filter { $0.hasSuffix("*") }.map { String($0.dropLast()) }).sorted()
    }

    /// Parameters added by ad networks, mailers and analytics. None is known to affect a page's content.
    public static let common = URLTrackingParameters([
        // Google Analytics and Ads, and services that use the same parameters.
        "utm_*", "gclid", "gclsrc", "dclid", "gbraid", "wbraid", "gad_source", "gad_campaignid", "srsltid",
        "_ga", "_gl",
        // Meta, Microsoft, Yandex, X, TikTok, LinkedIn, Pinterest, Snapchat, Reddit, Instagram.
        "fbclid", "msclkid", "yclid", "ysclid", "_openstat", "twclid", "ttclid", "li_fat_id", "epik", "sccid",
        "rdt_cid", "igshid",
        // Mailchimp, HubSpot, Marketo, Vero, Omeda, Klaviyo, Drip.
        "mc_cid", "mc_eid", "_hsenc", "_hsmi", "__hssc", "__hstc", "__hsfp", "hsctatracking", "mkt_tok",
        "vero_id", "vero_conv", "oly_anon_id", "oly_enc_id", "_kx", "__s",
        // Matomo and Piwik.
        "mtm_*", "pk_campaign", "pk_kwd", "pk_keyword", "pk_source", "pk_medium", "pk_content", "pk_cid",
        // Others.
        "wickedid", "rb_clickid", "s_cid", "ml_subscriber", "ml_subscriber_hash",
    ])

    /// Whether the name, after percent-decoding, is in the set.
    ///
    /// Complexity: O(the name's length × the number of prefixes).
    public func contains(_ name: String) -> Bool {
        contains(encodedName: Array(name.utf8)[...])
    }

    func contains(encodedName: ArraySlice<UInt8>) -> Bool {
        let decoded = percentDecoded(Array(encodedName).span, 0..<encodedName.count)
        let name = String(decoding: decoded.map(\.lowercasedASCII), as: UTF8.self)
        return names.contains(name) || prefixes.contains { name.hasPrefix($0) }
    }
}
