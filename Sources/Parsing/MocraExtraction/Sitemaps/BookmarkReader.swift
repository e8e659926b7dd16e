import MocraFastPath

/// Turns the tags of a browser's exported bookmarks, in Netscape's HTML format, into entries.
struct BookmarkReader: Sendable {
    private let locationBytesMax: Int
    /// Folders are `DL` elements. Most other elements have no end tag.
    private var openFolders: Int = 0
    private(set) var skipped: Int = 0

    /// Nil unless the file that starts with these bytes is such an export.
    init?(head: [UInt8], _ limits: SitemapLimits) {
        guard head.span.contains(ignoringCase: "<!doctype netscape-bookmark-file") else { return nil }
        locationBytesMax = limits.locationBytesMax
    }

    var isInFolder: Bool { openFolders > 0 }

    mutating func take(_ event: SitemapScanner.Event, _ found: (SitemapEntry) -> Void) {
        switch event {
        case .opened(_, let name, let attributes, _):
            if name.elementsEqual("dl".utf8) { openFolders += 1 }
            guard name.elementsEqual("a".utf8), let href = attributes.href else { return }
            guard (1...locationBytesMax).contains(href.count) else {
                skipped += 1
                return
            }
            found(SitemapEntry(kind: .page, location: String(decoding: href, as: UTF8.self)))
        case .closed(_, let name): if name.elementsEqual("dl".utf8) { openFolders -= 1 }
        case .text: break
        }
    }
}
