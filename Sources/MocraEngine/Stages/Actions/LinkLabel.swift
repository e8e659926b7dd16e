import MocraFastPath

/// What the elements that link to one URL say.
struct LinkLabel {
    /// A name is read only once, because reading uses up the page's budget of text.
    struct Anchor {
        /// The rest of a longer text says nothing about what its link does.
        private static let nameBytesMax: Int = 512
        private static let menuDepthMax: Int = 12

        let node: HTMLNode
        let text: String
        /// Its text or, for an icon, its description.
        let name: String
        /// Those of its name, without what follows in brackets. None for code, such as `logout()`.
        let words: [String]

        init(_ node: HTMLNode) {
            self.node = node
            let whole: String = node.meteredText
            text =
                whole.utf8.count > Self.nameBytesMax
                ? String(decoding: whole.utf8.prefix(Self.nameBytesMax), as: UTF8.self) : whole
            name = text.contains(where: \.isLetter) ? text : node["aria-label"] ?? node["title"] ?? ""
            let end: Int = name.utf8.span.position(of: UInt8(ascii: "("), or: UInt8(ascii: "["))
            words = name.hasSuffix("()") ? [] : ActionWords.words(of: Substring(name.utf8.prefix(end)))
        }

        var saysLogout: Bool { ActionWords.logouts.contains(words.joined()) }

        var isInNavigation: Bool {
            sequence(first: node, next: \.parent).prefix(Self.menuDepthMax).contains {
                $0.name == "nav" || $0["role"] == "navigation"
            }
        }
    }

    private static let methodAttributes: [String] = ["data-method", "data-turbo-method", "data-ajax-method"]
    private static let actingAttributes: [String] = [
        "data-confirm", "data-turbo-confirm", "data-ajax-confirm", "hx-confirm", "hx-post", "hx-put",
        "hx-patch", "hx-delete",
    ]
    /// The only anchors that can be other than plain.
    static let scripted: HTMLSelector = {
        let tests: [String] = (methodAttributes + actingAttributes + ["onclick"]).map { "[\($0)]" }
        return HTMLSelector(literal: ":is(a, area):is(\(tests.joined(separator: ", ")))")
    }()
    private static let pictures = HTMLSelector(literal: "svg, i, img, input")
    private static let anchorsMax: Int = 4

    /// The first few.
    private let anchors: ArraySlice<Anchor>
    /// Whether any is an ordinary link. `data-method` often deletes what such a link shows.
    let isPlain: Bool
    let isButton: Bool

    init(_ anchors: [Anchor]) {
        self.anchors = anchors.prefix(Self.anchorsMax)
        isPlain = anchors.isEmpty || anchors.contains { !Self.needsScript($0.node) }
        isButton = anchors.contains { anchor in
            ["class", "role", "rel"].flatMap { ActionWords.words(of: anchor.node[$0] ?? "") }
                .contains(where: ["btn", "button", "danger", "nofollow"].contains)
        }
    }

    var texts: [[String]] { anchors.map(\.words) }
    var saysLogout: Bool { anchors.contains(where: \.saysLogout) }
    var isEmpty: Bool { anchors.allSatisfy { !$0.name.contains(where: \.isLetter) } }
    var isInNavigation: Bool { anchors.contains(where: \.isInNavigation) }
    var isIcon: Bool { !anchors.isEmpty && isEmpty }
    var isCode: Bool { !anchors.isEmpty && anchors.allSatisfy { $0.name.hasSuffix("()") } }
    /// Whether it is styled or drawn like a control, which the entries of a manual are not.
    var isControl: Bool { isButton || anchors.contains { $0.node.first(Self.pictures) != nil } }

    /// The verbs that are a whole text. "Block 12" is a name, and no command.
    var wholeVerbs: [String] {
        anchors.filter { !$0.name.prefix { $0 != "(" }.contains(where: \.isNumber) }.map { $0.words.joined() }
            .filter(ActionWords.isVerb)
    }

    /// The verbs of texts such as "Delete this post". "Remove rear bumper" is a title.
    var commandVerbs: [String] {
        texts.compactMap { words in
            let rest: [String] = words.dropFirst().filter { $0 != "this" }
            return rest.count == 1 && ActionWords.objects.contains(rest[0]) ? words[0] : nil
        }.filter(ActionWords.isVerb) + wholeVerbs
    }

    var beginsWithVerb: Bool {
        texts.contains { $0.count <= 3 && $0.prefix(1).contains(where: ActionWords.isVerb) }
    }

    private static func needsScript(_ anchor: HTMLNode) -> Bool {
        let method: String = methodAttributes.lazy.compactMap { anchor[$0] }.first ?? "get"
        return method.lowercased() != "get" || actingAttributes.contains { anchor[$0] != nil }
            || anchor["onclick"].map(callsConfirmation) == true
    }

    /// As `confirm(…)` and `confirmDelete(…)` do, and `track('confirmed')` does not.
    private static func callsConfirmation(_ script: String) -> Bool {
        script.lowercased().split(separator: "(", omittingEmptySubsequences: false).dropLast().contains {
            code in
            let name = code.reversed().drop(while: \.isWhitespace).prefix { $0.isLetter || "_.".contains($0) }
            return String(name.reversed()).contains("confirm")
        }
    }
}
