import MocraFastPath

/// Tells the cookies with which a link stores a choice, such as a language, from those of a session. A
/// visitor follows one such link, and a crawl follows all, so the last would decide what later pages show.
struct StoredChoice: Sendable {
    /// A session's id has this many letters and digits, unless its name gives it away.
    private static let randomBytesMin: Int = 12
    private static let valueBytesMax: Int = 64
    private static let sessionNames: [String] = ["sess", "sid", "token", "auth", "csrf", "xsrf"]

    private let link: WebURL
    private let parent: WebURL
    private let target: WebURL?

    /// Nil for a response whose cookies all count: that of a seed, a login or a module's own request, and a
    /// redirect that asks for its page again.
    init?(_ response: borrowing Response, of module: CompiledModule) {
        guard let parent = response.parent, module.listsPages, !module.has(.ignoresLinks),
            response.request.isSafe
        else {
            return nil
        }
        let target: WebURL? = response.redirectTarget
        if let target, target == response.url || response.redirectChain.contains(target) { return nil }
        link = response.url
        self.parent = parent
        self.target = target
    }

    /// - Parameter field: The value of a Set-Cookie header.
    func isStored(by field: String) -> Bool {
        let pair: Substring = field.prefix { $0 != ";" }
        let name: Substring = pair.prefix { $0 != "=" }
        let written: Substring = pair[name.endIndex...].dropFirst()
        let names: [String] = ActionWords.words(of: name)
        if Self.sessionNames.contains(where: { part in names.contains { $0.contains(part) } }) {
            return false
        }
        if names.contains(where: ActionWords.choices.contains) { return true }
        // A flag records a consent, without which the site may stay closed.
        if ["1", "true", "yes"].contains(written.lowercased()) { return false }
        guard written.utf8.count <= Self.valueBytesMax, case let parts = Self.parts(of: written),
            parts.joined().utf8.count < Self.randomBytesMin
        else { return false }
        // A link that only leads back has no other purpose.
        if let target, target.path == parent.path || target.path == "/" { return true }
        // Otherwise the link has the value. A number in its path is more likely the page's own.
        let path: [String] = Self.parts(of: link.path).filter { $0.contains(where: \.isLetter) }
        let values: [String] = link.queryParameters.flatMap { Self.parts(of: $0.value) }
        return parts.contains { path.contains($0) || values.contains($0) }
    }

    private static func parts(of text: Substring) -> [String] {
        PercentEncoding.decoded(text).lowercased().split { !$0.isLetter && !$0.isNumber }.map(String.init)
    }
}

extension FeatureContext {
    /// Stores the cookies that a response sets, except for a link's choice. Returns nil if none changed.
    func takeCookies(_ response: borrowing Response, module: Int) -> CookieChanges? {
        sessions.takeCookies(response, module: module) { fields, response in
            guard let choice = StoredChoice(response, of: modules[module]) else { return }
            fields.removeAll(where: choice.isStored)
        }
    }
}
