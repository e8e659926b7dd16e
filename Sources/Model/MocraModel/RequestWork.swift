package import MocraFastPath

/// The engine's own metadata for a request: its role, such as a login or a next page, and the salt for its
/// identity. Only the engine sets it, and plain links have none.
package struct RequestWork: Sendable, Equatable {
    package struct Traits: OptionSet, Sendable {
        package let rawValue: UInt16

        package init(rawValue: UInt16) { self.rawValue = rawValue }

        /// It goes before the other requests of its host.
        package static let urgent: Traits = Traits(rawValue: 1)
        /// It depends on what the server's session holds, so no other request may come before it.
        package static let holdsSession: Traits = Traits(rawValue: 2)
        /// The response cache does not serve it.
        package static let uncached: Traits = Traits(rawValue: 4)
        /// It submits a password, or is the redirect after that.
        package static let login: Traits = Traits(rawValue: 8)
        /// It is the next page of a list.
        package static let nextPage: Traits = Traits(rawValue: 16)
        /// Its URL was guessed, so it may not exist.
        package static let guessed: Traits = Traits(rawValue: 32)
        /// It follows a redirect to find out whether that leads to a login form.
        package static let loginProbe: Traits = Traits(rawValue: 64)
        /// Its output is dropped, because another request fetches the same page for the step.
        package static let duplicate: Traits = Traits(rawValue: 128)
        /// A step set this work for a new request. Without this trait, the work was merely copied from the
        /// request of the step's page.
        package static let proposed: Traits = Traits(rawValue: 256)
        /// It is a GET form, a seed or an item's request, and so may be a search.
        package static let search: Traits = Traits(rawValue: 512)
        /// The page before it was short, so any refusal just ends the list.
        package static let expectsEnd: Traits = Traits(rawValue: 1_024)
        /// It has a `ListInput`, and ends with that input's row or with a request that continues it.
        package static let listInput: Traits = Traits(rawValue: 2_048)
        /// It ends without a fetch: its input is invalid, or starts again from its own URL.
        package static let unfetched: Traits = Traits(rawValue: 4_096)
        /// Its seed is a bare domain that had no address, or was not reachable over HTTPS.
        package static let fallback: Traits = Traits(rawValue: 8_192)
        /// Its seed had neither a scheme nor a port, so it may fall back to HTTP.
        package static let bareDomain: Traits = Traits(rawValue: 16_384)
        /// It is for the `www.` host of a bare domain that has refused both connections.
        package static let afterRefusal: Traits = Traits(rawValue: 32_768)
    }

    /// Part of the request's identity, unless it is 0.
    package var salt: UInt64 = 0
    /// The salt of the following pages of its list.
    package var listSalt: UInt64 = 0
    package var traits: Traits = []
    /// How many searches it is nested in. Deeper ones go first, so that each ends before the next begins.
    package var level: UInt8 = 0
    /// The encoded request to repeat in its place if it cannot be repeated on its own. Usually empty.
    package var restart: [UInt8] = []
    /// The encoded request whose temporary redirect has led here, if the URL may expire. Usually empty.
    package var source: [UInt8] = []

    package init(salt: UInt64 = 0, _ traits: Traits = []) {
        self.salt = salt
        listSalt = salt
        self.traits = traits
    }

    /// Decodes the stored form that the `text` property produces. Returns nil for any other string.
    init?(text: String) {
        let parts = text.split(separator: " ", omittingEmptySubsequences: false)
        guard parts.count == 5, let salt = UInt64(parts[0], radix: 36),
            let listSalt = UInt64(parts[1], radix: 36), let traits = UInt16(parts[2]),
            let level = UInt8(parts[3]), let restart = Base64.decode(String(parts[4]))
        else { return nil }
        (self.salt, self.listSalt, self.level, self.restart) = (salt, listSalt, level, restart)
        self.traits = Traits(rawValue: traits)
    }

    var text: String {
        let salts = "\(String(salt, radix: 36)) \(String(listSalt, radix: 36))"
        return "\(salts) \(traits.rawValue) \(level) \(Base64.encode(restart))"
    }
}

extension Request {
    /// Whether its work has all of these traits.
    package func has(_ traits: RequestWork.Traits) -> Bool { work?.traits.isSuperset(of: traits) ?? false }

    /// False where the session's cookies would travel unencrypted, although the user never asked for HTTP.
    package var mayCarryCookies: Bool { url.isSecure || !has(.fallback) }

    /// The URL to name with a final failure. If `www.` has failed in the same way, that is the seed's.
    package func reportedURL(after failure: FetchFailure) -> WebURL {
        let isSame: Bool =
            has(.afterRefusal) ? failure.kind == .connect : failure.kind == .dns && url.isSecure
        return isSame ? urlBeforeWWW ?? url : url
    }

    /// The bare domain's URL whose failure has led to this one at `www.`.
    package var urlBeforeWWW: WebURL? {
        guard has(.fallback), url.host.hasPrefix("www.") else { return nil }
        let rest: Substring = url.href.drop { $0 != "." }.dropFirst()
        return try? WebURL((has(.afterRefusal) ? "http://" : "https://") + rest)
    }

    /// Whether its method only reads.
    package var isSafe: Bool { isPlain || ["GET", "HEAD", "OPTIONS", "TRACE"].contains(method) }
}
