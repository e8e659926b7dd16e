/// What a page says about the entry that it has in its application's list of changes.
struct SourceSubject: Sendable {
    /// `Profile.ChangeSource.Kind`, by its name.
    let kind: String
    /// The path at which the application is installed, with its last slash.
    let base: String
    /// Which of the application's lists has it, if there are several.
    var route: String = ""
    /// The entry's name. Nil for a page that has no entry.
    var name: String?
    /// The name of another entry whose text it shows.
    var shownName: String?
    /// The version of its entry that it shows, if it says so.
    var version: Int64?
    /// Its kind of entry, such as a wiki's namespace.
    var group: Int = 0
    /// Whether it lists other entries, and so changes without being named.
    var isList: Bool = false
}

extension Note<Bool> {
    /// Whether `announcements` are all entries of a sitemap, and not the latest ones of a feed.
    static let isWholeSitemap: Note = Note()
}

extension Note<SourceSubject> {
    /// Set if the page names its entry in the site's list of changes, such as a wiki page's title.
    static let subject: Note = Note()
}
