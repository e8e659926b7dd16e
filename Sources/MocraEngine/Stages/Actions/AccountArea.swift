import MocraFastPath

/// A part of a site with an account's settings, or for its staff. Merely opening a page there may create a
/// key or show a secret.
struct AccountArea {
    private static let settings: Set<String> = ["settings", "preferences", "prefs"]
    private static let administration: Set<String> = ["admin", "administrator", "dashboard"]
    /// These are areas wherever they occur.
    private static let applicationPaths: Set<String> = ["wpadmin", "admincp", "modcp", "specialpreferences"]
    /// These are areas directly below an account.
    private static let secrets: Set<String> = ["security", "tokens", "apikey", "apikeys", "email", "delete"]
    private static let ownAccount: Set<String> = [
        "my", "me", "myaccount", "profile", "userprofile", "member", "u",
    ]

    private static let fields = HTMLSelector(
        literal:
            "form[method=post i] :is(select, input:not([type=hidden i], [type=submit i], [type=search i]))")
    private static let furniture: Set<String> = ["header", "footer", "nav", "aside", "dialog"]

    /// Equal for all URLs of one area.
    let key: String
    /// False if it may as well be a chapter of a manual, as `/advanced/settings` is.
    let isCertain: Bool
    /// Whether the URL is that of the area itself, and not of a page below it.
    let isEntrance: Bool
    /// Whether its name is the first folder, and so could still be a chapter of a manual with its own host.
    let isAtRoot: Bool

    init?(_ url: WebURL) { self.init(url, LinkTarget(url)) }

    /// - Parameter isLabelled: Whether the link's text speaks of a dashboard or of administration.
    init?(_ url: WebURL, _ target: LinkTarget, isLabelled: Bool = false) {
        guard !target.isFile, !ActionWords.manualFolders.contains(String(url.host.prefix { $0 != "." }))
        else { return nil }
        // A script's name counts, but not that of a static page.
        let names: [String] = target.segments.map { segment in
            segment.contains(".htm")
                ? "" : segment.prefix { $0 != "." }.lowercased().filter { !"-_:".contains($0) }
        }
        let parameter: LinkTarget.Parameter? = target.parameters.first {
            let name: String = $0.value.lowercased().filter(\.isLetter)
            return $0.namesAction && (name == "admin" || Self.settings.contains(name))
                || $0.name == "title" && Self.applicationPaths.contains(name)
        }
        if let parameter {
            key = "\(url.host)\(url.path)?\(parameter.value)"
            (isCertain, isEntrance, isAtRoot) = (true, true, false)
            return
        }
        let root: Int = target.segments.first.map(ActionWords.isLanguageOrScript) == true ? 1 : 0
        for index in names.indices {
            if ActionWords.manualFolders.contains(names[index]) && index < names.count - 1 { return nil }
            guard let isCertain = Self.certainty(at: index, in: names, root: root, isLabelled: isLabelled)
            else { continue }
            key = "\(url.host)/\(target.segments[..<index].joined(separator: "/"))/\(names[index])"
            self.isCertain = isCertain
            isEntrance = index == names.count - 1
            isAtRoot = index <= root && !Self.applicationPaths.contains(names[index])
            return
        }
        return nil
    }

    /// Whether a link's text calls its target a place for staff.
    static func isNamed(by words: [String]) -> Bool {
        words.count <= 3 && words.contains(where: administration.contains)
    }

    static func hasSettingsForm(_ document: HTMLDocument) -> Bool {
        // A few fields are enough to tell, and each costs its depth.
        document.css(fields).nodes.prefix(64).contains { field in
            !sequence(first: field, next: \.parent).contains { furniture.contains($0.name) }
        }
    }

    /// Nil if no area begins at this segment.
    private static func certainty(at index: Int, in names: [String], root: Int, isLabelled: Bool) -> Bool? {
        func isAccount(_ index: Int) -> Bool {
            index >= 0
                && (ActionWords.accountFolders.contains(names[index]) || ownAccount.contains(names[index]))
        }
        let (name, parent): (String, String) = (names[index], index > 0 ? names[index - 1] : "")
        let isLast: Bool = index == names.count - 1
        if applicationPaths.contains(name) { return true }
        // Elsewhere than before a record's number, the word is an adjective.
        if name == "moderate" { return names[index...].contains { Int($0) != nil } ? true : nil }
        if name == "staff" {
            return index == root && (isLabelled || !isLast && names[index + 1] == "dashboard") ? true : nil
        }
        if secrets.contains(name) || name.contains("password")
            || name == "account" && parent == "my" && isLast
        {
            return isAccount(index - 1) ? true : nil
        }
        // `/tag/settings` is about its name.
        if ActionWords.subjectFolders.contains(parent),
            isLast || !ActionWords.applicationFolders.contains(parent)
        {
            return nil
        }
        if settings.contains(name) { return index <= root || isAccount(index - 1) || isAccount(index - 2) }
        // `/users/admin` is a person, and `/account/dashboard` is where a member finds orders.
        return administration.contains(name) && !isAccount(index - 1) && parent != "author"
            ? index <= root : nil
    }
}
