package import MocraFastPath

/// What a feature has to say about one link.
package protocol LinkAnnotation: Sendable {
    func attach(to request: inout Request)
    /// The link's priority among those of its host.
    func priority(of url: WebURL) -> Int
}

/// Annotates one page's links. Most links are known, so an annotation is made only when its link proves new.
///
/// Isolation: any thread.
package final class LinkAnnotator: Sendable {
    /// Both are `canonicalView`s. `written` is the URL as the page wrote it, with any session id.
    package typealias Maker = @Sendable (_ url: WebURL, _ written: WebURL) -> (any LinkAnnotation)?

    private let page: WebURL
    private let make: Maker

    package init(on page: WebURL, _ make: @escaping Maker) {
        self.page = page
        self.make = make
    }

    /// Only links to the page's own host have annotations.
    func applies(to url: WebURL) -> Bool { url.hasHost(of: page) }

    /// Nil for a link that needs none.
    func annotation(for url: WebURL) -> (any LinkAnnotation)? {
        guard applies(to: url) else { return nil }
        let view: WebURL = url.canonicalView
        return make(view, view)
    }

    /// Annotates the first link to each URL.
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
