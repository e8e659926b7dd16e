internal import CMocraHTML

/// Chooses and resolves the URLs of links, images and players. A URL is empty if none is safe to write.
struct URLSource {
    /// A long base URL makes every reference expensive, also those that are not written in the end.
    var bytesMax = Int.max
    private(set) var isExhausted = false
    private var bytes = 0
    private let resolve: WrittenContent.Resolver

    init(_ resolve: @escaping WrittenContent.Resolver) { self.resolve = resolve }

    /// Like the next two, this replaces the content of `url`, so that a writer needs only one buffer.
    mutating func read(link node: Node, in tree: PageTree, to url: inout TextBuffer) {
        url.removeAll()
        let reference = tree.decodedAttribute(.href, of: node)
        if !reference.isEmpty || tree.hasAttribute(.href, of: node) { write(reference.trimmed(), to: &url) }
    }

    mutating func read(image node: Node, in tree: PageTree, to url: inout TextBuffer) {
        url.removeAll()
        let reference = tree.reference(ofImage: node)
        if !reference.isEmpty { write(reference, to: &url) }
    }

    /// What an `iframe`, `video` or `audio` element plays.
    mutating func read(player node: Node, in tree: PageTree, to url: inout TextBuffer) {
        guard tree.isPlayer(node) else { return url.removeAll() }
        read(image: node, in: tree, to: &url)
        var children = tree.children(of: node)
        while url.isEmpty, tree[node].tag != .iframe, let child = children.next() {
            if tree[child].tag == .source { read(image: child, in: tree, to: &url) }
        }
    }

    private mutating func write(_ reference: Bytes, to url: inout TextBuffer) {
        guard !isExhausted, !reference.hasUnsafeScheme else { return }
        resolve(reference, &url)
        bytes += url.count
        isExhausted = bytes > bytesMax
        if url.span.hasUnsafeScheme { url.removeAll() }
    }
}

/// The attributes that may name an image's file, in order of preference. Those that end in "srcset" hold a
/// list of candidates.
package let imageAttributeNames: [String] = (0...AttributeName.srcset.rawValue).map {
    unsafe String(cString: mocra_html_name_text(AttributeName(rawValue: $0)!))
}

extension PageTree {
    /// An image's URL as the page has it.
    @_lifetime(copy self)
    func reference(ofImage node: Node) -> Bytes {
        var names = attributes(of: node).names & (2 << AttributeName.srcset.rawValue - 1)
        while names != 0, let name = AttributeName(rawValue: UInt32(names.trailingZeroBitCount)) {
            var value = decodedAttribute(name, of: node).trimmed()
            if name == .srcset || name == .dataSrcset || name == .dataLazySrcset {
                value = value.largestCandidate()
            }
            if !value.isEmpty, !value.hasUnsafeScheme { return value }
            names &= names - 1
        }
        // In a picture element, the source before the image may have the only URL.
        var before = self[node].previous
        if self[before].isText { before = self[before].previous }
        guard self[before].tag == .source else { return Bytes() }
        let name: AttributeName = hasAttribute(.dataSrcset, of: before) ? .dataSrcset : .srcset
        return decodedAttribute(name, of: before).largestCandidate()
    }

    /// The text of the link to what an element plays.
    @_lifetime(copy self)
    func label(ofPlayer node: Node) -> Bytes {
        let title = decodedAttribute(.title, of: node).droppingBlanks()
        return title.isEmpty ? Bytes(source(node).equals("audio") ? "Audio" : "Video") : title
    }

    fileprivate func isPlayer(_ node: Node) -> Bool {
        // A video that plays by itself, without controls, is a background.
        guard self[node].tag == .iframe else {
            return !hasAttribute("autoplay", of: node) || hasAttribute("controls", of: node)
        }
        // Frames also hold advertisements, forms and counters.
        if hasAttribute("allowfullscreen", of: node) { return true }
        return reference(ofImage: node).contains(anyOf: ["/embed/", "//player."])
    }
}

extension Span<UInt8> {
    /// Whether the URL runs a script, holds its data or points into the reader's own machine. Browsers ignore
    /// tabs and line ends in a scheme.
    fileprivate var hasUnsafeScheme: Bool {
        guard first.isSpace || first.lowercased.isOne(of: "jvdbfa") else { return false }
        var letters = [16 of UInt8](repeating: 0)
        var length = 0
        for at in indices where !self[at].isSpace {
            letters[length] = self[at]
            length += 1
            if length == letters.count { break }
        }
        return letters.span.hasPrefix(anyOf: [
            "javascript:", "vbscript:", "data:", "blob:", "file:", "about:",
        ])
    }

    /// The candidate of a srcset with the greatest width or density (HTML Standard, section 4.8.4.3.10).
    @_lifetime(copy self)
    fileprivate func largestCandidate() -> Bytes {
        var list = self
        var best = Bytes()
        var bestSize = 0
        while case var url = list.takeWord(), !url.isEmpty {
            var size = 0
            if url.last == "," {
                url = url.dropLast()
            } else {
                list = list.droppingBlanks()
                size = list.prefix(9).leadingNumber ?? 0
                list = list.drop { $0 != "," }.dropFirst()
            }
            guard !url.isEmpty, !url.hasUnsafeScheme, best.isEmpty || size > bestSize else { continue }
            best = url
            bestSize = size
        }
        return best
    }
}
