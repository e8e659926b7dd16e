package import MocraFastPath

/// What the URLs of a redirect say about a login or consent form at its end.
package enum GateURL {
    private static let consentWords: [String] = [
        "consent", "cookiewall", "cookie-wall", "cookie_wall", "privacy-gate", "privacygate", "zustimmung",
    ]

    /// Whether a redirect's URLs alone show that it leads to a login or a consent form.
    package static func isSuggested(byRedirectOf source: WebURL, to url: WebURL) -> Bool {
        guard source.path != url.path || source.isElsewhere(url) else { return false }
        return LoginForm.isLoginURL(url) && !LoginForm.isLoginURL(source)
            || isConsentService(url, for: source)
    }

    /// Whether a redirect's URLs alone show that it leads to a consent form, and not to a page about consent.
    package static func isConsentService(_ url: WebURL, for source: WebURL) -> Bool {
        guard namesConsent(url), !namesConsent(source) else { return false }
        let isOwnHost: Bool =
            consentWords.contains(String(url.host.prefix { $0 != "." })) && url.host != url.registrableDomain
        return isOwnHost || leadsBack(url, to: source)
    }

    package static func namesConsent(_ url: WebURL) -> Bool {
        let place: String = (url.host.prefix { $0 != "." } + url.path).lowercased()
        return consentWords.contains(where: place.contains)
    }

    /// Whether a parameter of `url` has the address of the requested page.
    package static func leadsBack(_ url: WebURL, to source: WebURL) -> Bool {
        guard url.query != nil else { return false }
        let wanted: Substring = source.path == "/" ? source.host : source.path
        return url.queryParameters.contains {
            $0.value.contains(wanted) || $0.value.formDecoded.contains(wanted)
        }
    }
}

extension WebURL {
    /// Whether the hosts differ by more than `www.`.
    package func isElsewhere(_ other: WebURL) -> Bool {
        host != other.host && host.trimmingPrefix("www.") != other.host.trimmingPrefix("www.")
    }
}
