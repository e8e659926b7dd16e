import MocraFastPath

/// Makes the notes of one page's links. Most links are known, so a note is made only when its link proves
/// new.
///
/// Isolation: any thread.
final class LinkNotes: Sendable {
    /// Both are `canonicalView`s. `written` is the URL as the page wrote it, with any session id.
    typealias Maker = @Sendable (_ url: WebURL, _ written: WebURL) -> LinkNote?

    private let page: WebURL
    private let make: Maker

    init(on page: WebURL, _ make: @escaping Maker) {
        self.page = page
        self.make = make
    }

    /// Only links to the page's own host have notes.
    func applies(to url: WebURL) -> Bool { url.hasHost(of: page) }

    /// Nil for a link that needs no note.
    func note(for url: WebURL) -> LinkNote? {
        guard applies(to: url) else { return nil }
        let view: WebURL = url.canonicalView
        return make(view, view)
    }

    /// Attaches a note to the first link to each URL.
    func attach(to requests: inout [Request]) {
        var noted: Set<URLFingerprint> = []
        for index in requests.indices where requests[index].origin == .link {
            guard applies(to: requests[index].url), case let url = requests[index].url.canonicalView,
                noted.insert(url.fingerprint).inserted
            else { continue }
            make(url, requests[index].writtenURL?.canonicalView ?? url)?.attach(to: &requests[index])
        }
    }
}
