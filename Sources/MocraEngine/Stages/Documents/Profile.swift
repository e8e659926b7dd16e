import MocraFastPath

/// What is known about one web application.
struct Profile: Sendable {
    /// Where an application lists its changes.
    struct ChangeSource: Sendable {
        enum Kind: String, CaseIterable, Sendable {
            case wordPress = "wordpress-rest"
            case mediaWiki = "mediawiki-recent-changes"
        }

        let kind: Kind
        /// A reference to the API, relative to the application's base.
        let api: String
    }

    let name: String
    var changes: ChangeSource?
}

/// An application that was recognized on a site.
struct Application: Sendable {
    let profile: Profile
    /// Where it is installed. The path ends with a slash.
    let base: WebURL

    /// The API that lists its changes.
    var changesAPI: WebURL? { profile.changes.flatMap { try? WebURL($0.api, base: base) } }
}
