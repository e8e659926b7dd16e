import Foundation
import MocraEngine
import MocraFastPath
import Synchronization

/// The URLs that a map has found, in the order of their discovery.
final class SiteMap: Sendable {
    private struct State {
        var urls: [String] = []
        /// Has an entry for each of `urls`. A page that was not fetched has an empty title.
        var titles: [String: String] = [:]
        var bytes = 0
        var hasSeed = false
        var hasSitemap = false
    }

    private static let bytesMax = 16 << 20

    private let limit: Int
    private let searchWords: [Substring]
    /// False if only sitemaps count.
    let takesLinks: Bool
    private let state = Mutex(State())

    init(_ request: ScrapeRequest) {
        limit = request.limit
        searchWords = request.searchWords
        takesLinks = request.sitemap != .only
    }

    var isFull: Bool { state.withLock { isFull($0) } }
    /// Whether the first page has arrived.
    var hasSeed: Bool { state.withLock { $0.hasSeed } }
    var isOverSizeLimit: Bool { state.withLock { $0.bytes >= Self.bytesMax } }
    /// Whether a sitemap has listed a page of the site.
    var hasSitemap: Bool { state.withLock { $0.hasSitemap } }

    private func isFull(_ state: State) -> Bool { state.urls.count >= limit || state.bytes >= Self.bytesMax }

    func add(seed: WebURL) {
        state.withLock { $0.hasSeed = true }
        add([seed])
    }

    func add(_ urls: [WebURL], fromSitemap: Bool = false) {
        let found = urls.map { $0.withoutCredentials.canonicalized().href }.filter { url in
            searchWords.allSatisfy { word in
                [url, url.removingPercentEncoding ?? ""].contains { $0.lowercased().contains(word) }
            }
        }
        state.withLock { state in
            if fromSitemap, !urls.isEmpty { state.hasSitemap = true }
            for url in found where state.titles[url] == nil && !isFull(state) {
                state.urls.append(url)
                state.titles[url] = ""
                state.bytes += url.utf8.count
            }
        }
    }

    func setTitle(_ title: String?, of url: WebURL) {
        let title = String(decoding: (title ?? "").utf8.prefix(512), as: UTF8.self)
        state.withLock { if $0.titles[url.href] != nil { $0.titles[url.href] = title } }
    }

    func writeLinks(to writer: inout JSONWriter) {
        let state = state.withLock { $0 }
        writer.beginArray()
        for url in state.urls {
            writer.beginObject()
            writer.field("url", url)
            if let title = state.titles[url], !title.isEmpty { writer.field("title", title) }
            writer.endObject()
        }
        writer.endArray()
    }
}
