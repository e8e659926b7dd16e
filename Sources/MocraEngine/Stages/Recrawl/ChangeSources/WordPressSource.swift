import MocraFastPath

/// WordPress's REST API, which has one list for each type of post.
///
/// It lists no deletions, and `modified_after` misses scheduled posts and those whose parent was renamed. So
/// a reading fetches the ids, links and times of all entries, at 100 for each request.
///
/// Source: https://developer.wordpress.org/rest-api/reference/posts/
struct WordPressSource: ChangeSource {
    /// The body classes of the pages that list ordinary posts.
    private static let listClasses: Set<Substring> = ["blog", "category", "tag", "author", "date"]
    /// What follows the installation's path in the path of the API's root.
    private static let rootEndings: [String] = ["index.php/wp-json/", "wp-json/", "index.php", ""]

    func subject(of page: borrowing Response) -> SourceSubject? {
        guard let root = page.ownLink(rel: "https://api.w.org/"),
            let ending = Self.rootEndings.first(where: root.path.hasSuffix),
            let classes = page.document.css("body").nodes.first?["class"]?.split(separator: " ")
        else { return nil }
        var subject = SourceSubject(
            kind: Profile.ChangeSource.Kind.wordPress.rawValue, base: String(root.path.dropLast(ending.count))
        )
        for link in page.links(rel: "alternate") where link.url.href.hasPrefix(root.href + "wp/v2/") {
            let parts = link.url.href.dropFirst(root.href.count).split(separator: "/")
            // An archive has such a link too, to its term or author.
            guard parts.count == 4, parts[2].allSatisfy({ $0.isLetter || $0.isNumber || "-_".contains($0) }),
                classes.contains("postid-" + parts[3]) || classes.contains("page-id-" + parts[3])
            else { continue }
            (subject.route, subject.name) = (String(parts[2]), String(parts[3]))
            return subject
        }
        guard classes.contains("archive") || classes.contains("blog"),
            classes.contains(where: Self.listClasses.contains)
        else { return nil }
        (subject.route, subject.isList) = ("posts", true)
        return subject
    }

    func read(_ api: WebURL, route: String, into reading: inout SourceReading) async throws {
        var existing: Set<UInt64> = []
        // A full pass needs only the latest edit.
        let order = reading.since == nil ? "modified" : "id"
        for number in 1... {
            // The newest come first, so that a deletion between two requests cannot hide one of them.
            let (root, headers) = try await reading.get(
                api.href + "wp/v2/" + route,
                [
                    ("orderby", order), ("order", "desc"), ("per_page", "100"), ("page", "\(number)"),
                    ("_fields", "id,link,date_gmt,modified_gmt"),
                ])
            guard root.kind == .array,
                let count = CacheRules.value("x-wp-totalpages", headers).flatMap({ Int($0) })
            else { throw SourceFault.malformed }
            for post in root.elements { existing.insert(try add(post, route: route, to: &reading)) }
            guard reading.since != nil, number < count else { break }
            guard count <= reading.requestsMax else { throw SourceFault.tooLong }
        }
        reading.existing = existing
    }

    /// Returns the post's subject.
    private func add(_ post: JSONNode, route: String, to reading: inout SourceReading) throws(SourceFault)
        -> UInt64
    {
        guard let id = post["id"]?.int, let link = post["link"], let url = try? WebURL(link.text),
            let modified = Self.time(post["modified_gmt"])
        else { throw .malformed }
        let lastID = max(id, reading.position?.lastID ?? 0)
        reading.position?.lastID = lastID
        reading.noteEdit(at: modified)
        let subject = SourceReading.subject("\(id)")
        let (lastEdit, latest) = (
            reading.since?.lastEdit ?? .max, max(modified, Self.time(post["date_gmt"]) ?? 0)
        )
        let former: Bool? = reading.since?.former?.isNews("\(id) \(modified)", at: latest)
        reading.versions[subject] = SourceReading.Version(
            number: modified, isRecent: former ?? (modified > lastEdit))
        let isNews = former ?? (latest > lastEdit) || id > reading.since?.lastID ?? .max
        // Most attachments have a page to which nothing links.
        reading.entries.append(
            SourceReading.Entry(subject: subject, url: url, isNominated: isNews && route != "media"))
        return subject
    }

    /// A post that was imported without a time has one that is no date.
    private static func time(_ value: JSONNode?) -> Int64? {
        value.map { WallClockInstant(archived: $0.text + "Z")?.milliseconds ?? 0 }
    }
}
