internal import MocraContent
import MocraFastPath

/// A file that a page or a style sheet embeds.
package struct PageAsset: Sendable, Hashable {
    package enum Kind: String, Sendable, CaseIterable {
        case image, stylesheet, script, font, audio, video
        /// An `embed`, `object` or `track`, which may have any type.
        case file
    }

    /// As written, not yet resolved.
    package let reference: String
    package let kind: Kind
    /// The `referrerpolicy` of its element.
    package var referrerPolicy: String?

    /// How deep shadow roots and `srcdoc` documents are searched.
    static let nestingMax: Int = 4

    /// The attributes from which Markdown takes an image's URL.
    private static let imageAttributes: [String] = imageAttributeNames

    /// The assets of a page or an SVG file in document order, with repeats.
    package static func all(in document: HTMLDocument) -> [PageAsset] {
        all(among: EmbeddingElements.within(document.root), nesting: 0)
    }

    private static func all(among nodes: [HTMLNode], nesting: Int) -> [PageAsset] {
        var assets: [PageAsset] = []
        var player = Kind.video
        for node in nodes {
            // No valid name is that long.
            let policy: String? = node["referrerpolicy"].flatMap { $0.utf8.count <= 40 ? $0 : nil }
            func add(_ kind: Kind?, _ references: [String?]) {
                guard let kind else { return }
                for case let reference? in references where namesFile(reference) {
                    assets.append(
                        PageAsset(reference: reference, kind: kind, referrerPolicy: policy))
                }
            }
            switch node.name {
            case "img", "amp-img": add(.image, images(of: node, in: imageAttributes))
            case "input": add(.image, [node["src"]])
            case "image", "use", "feimage": add(.image, [node["href"] ?? node["xlink:href"]])
            case "track": add(.file, [node["src"]])
            case "embed": add(kind(ofEmbedded: node["src"], type: node["type"]), [node["src"]])
            case "object": add(kind(ofEmbedded: node["data"], type: node["type"]), [node["data"]])
            case "template" where nesting < nestingMax && node["shadowrootmode"] != nil:
                assets += all(among: EmbeddingElements.within(node), nesting: nesting + 1)
            case "iframe" where nesting < nestingMax:
                guard let text = node["srcdoc"] else { break }
                let inner = HTMLDocument(text, url: node.document.baseURL)
                let own: String? = inner.css("meta[name='referrer' i]::attr(content)").nodes.last.map {
                    String($0.text.prefix(40))
                }
                for asset in all(among: EmbeddingElements.within(inner.root), nesting: nesting + 1) {
                    let reference: String = inner.resolve(asset.reference)?.href ?? asset.reference
                    assets.append(
                        PageAsset(
                            reference: reference, kind: asset.kind,
                            referrerPolicy: asset.referrerPolicy ?? own))
                }
            case "script": add(.script, [node["src"] ?? node["href"] ?? node["xlink:href"]])
            case "link": add(kind(ofLink: node), [node["href"]] + images(of: node, in: ["imagesrcset"]))
            case "body", "table", "tr", "td", "th": add(.image, [node["background"]])
            case "style": assets += all(inStyleSheet: node.writtenText)
            case "audio", "video":
                player = node.name == "audio" ? .audio : .video
                add(player, [node["src"]])
                add(.image, [node["poster"]])
            case "source":
                add(player, [node["src"]])
                add(.image, images(of: node, in: imageAttributes.filter { $0.hasSuffix("srcset") }))
            default: break
            }
            for value in EmbeddingElements.styles(of: node) { assets += all(inStyleSheet: value) }
        }
        return assets
    }

    /// False if a page with these bytes certainly has no asset of these kinds, so that it needs no tree.
    package static func mayOccur(_ kinds: Set<Kind>, in page: RawSpan) -> Bool {
        kinds != [.file] || EmbeddingElements.mayEmbedFile(page)
    }

    /// The targets of `url()`, `image-set()` and `@import`. Complexity: O(n).
    package static func all(inStyleSheet text: String) -> [PageAsset] {
        var scanner = StyleSheetScanner(Array(text.utf8))
        var assets: [PageAsset] = []
        while let (reference, kind) = scanner.next() {
            if namesFile(reference) { assets.append(PageAsset(reference: reference, kind: kind)) }
        }
        return assets
    }

    /// The scheme of a reference in lower case; nil if it has none, or if it is http or https.
    package static func foreignScheme(of reference: Substring) -> String? {
        let name = reference.utf8.prefix {
            ASCII.isLetter($0) || ASCII.isDigit($0) || "+-.".utf8.contains($0)
        }
        guard let first = name.first, ASCII.isLetter(first),
            reference.utf8[name.endIndex...].first == UInt8(ascii: ":")
        else { return nil }
        let scheme = String(decoding: name.map(ASCII.lowercased), as: UTF8.self)
        return scheme == "http" || scheme == "https" ? nil : scheme
    }

    /// False for an empty reference, and for a bare fragment, which names an element of the page.
    private static func namesFile(_ reference: String) -> Bool {
        let reference = reference[...].trimmed
        return !reference.isEmpty && !reference.hasPrefix("#")
    }

    private static func images(of node: HTMLNode, in attributes: [String]) -> [String?] {
        var references: [String?] = []
        for name in attributes {
            guard let value = node[name] else { continue }
            for url in name.hasSuffix("srcset") ? SourceSet(value).urls : [value] { references.append(url) }
        }
        return references
    }

    /// An `embed` or `object` may be a player.
    private static func kind(ofEmbedded reference: String?, type: String?) -> Kind {
        let group: String = (type ?? "").prefix { $0 != "/" }.trimmed.lowercased()
        let path: Substring = (reference ?? "").prefix { $0 != "?" && $0 != "#" }
        let ending: String = path.split(separator: ".").dropFirst().last?.lowercased() ?? ""
        if group == "audio" || audioEndings.contains(ending) { return .audio }
        return group == "video" || videoEndings.contains(ending) ? .video : .file
    }

    private static let audioEndings: Set<String> = [
        "aac", "flac", "m4a", "mp3", "oga", "ogg", "opus", "wav", "wma",
    ]
    private static let videoEndings: Set<String> = [
        "avi", "flv", "m4v", "mkv", "mov", "mp4", "mpeg", "mpg", "ogv", "webm", "wmv",
    ]

    private static func kind(ofLink node: HTMLNode) -> Kind? {
        let relations = (node["rel"] ?? "").lowercased().split(whereSeparator: \.isWhitespace)
        if relations.contains("stylesheet") { return .stylesheet }
        if relations.contains(where: { $0 == "icon" || $0.hasSuffix("-icon") }) { return .image }
        if relations.contains("modulepreload") { return .script }
        guard relations.contains("preload"), let target = node["as"]?.lowercased() else { return nil }
        return target == "style" ? .stylesheet : Kind(rawValue: target)
    }
}
