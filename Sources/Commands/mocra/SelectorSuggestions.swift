internal import MocraEngine
internal import MocraFastPath

/// Finds selectors for a text that a user sees on a page. Each is tried on the page before it is offered.
struct SelectorSuggestions {
    struct Suggestion {
        /// The selector with its prefix, as `--select` takes it.
        var selector: String
        /// Which of its matches has the text, from 1.
        var position: Int
        var count: Int
    }

    /// How many occurrences of the text get suggestions.
    private static let placesMax = 3
    private static let ancestorsMax = 6
    private static let namingAttributes = ["itemprop", "property", "data-testid", "name", "rel"]

    private let text: String
    private(set) var all: [Suggestion] = []

    /// Looks in the visible text, then in attributes, then in the data of scripts.
    init(for text: String, on page: borrowing Response) {
        self.text = Self.normalized(text)
        guard !page.isUndeclaredJSON else {
            all = values(in: page.json("$..*"), prefix: "")
            return
        }
        let document = page.document
        let elements = innermost(in: document.root)
        let exact = elements.filter { Self.normalized($0.text) == self.text }
        for element in (exact.isEmpty ? elements : exact).prefix(Self.placesMax) {
            add(element, "", document)
        }
        guard all.isEmpty else { return }
        let attributes = document.xpath("//@*").nodes.lazy.filter { [self] in contains($0.text) }
        for attribute in attributes.prefix(Self.placesMax) {
            guard let element = attribute.parent, let name = attribute.attributeName else { continue }
            add(element, "::attr(\(Self.identifier(name)))", document)
        }
        for script in document.css("script") where all.isEmpty {
            let found = script.json("$..*")
            guard found.contains(where: { contains($0.text) }) else { continue }
            all = values(in: found, prefix: "css:\(Self.unique(script, in: document)) >> ")
        }
    }

    private static func normalized(_ text: String) -> String {
        text.lowercased().split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }

    private func contains(_ other: String) -> Bool { Self.normalized(other).contains(text) }

    /// The elements that contain the text while none of their children does, up to 100.
    private func innermost(in root: HTMLNode) -> [HTMLNode] {
        var found: [HTMLNode] = []
        var pending = [root]
        while found.count < 100, let element = pending.popLast() {
            let children = element.xpath("*[not(self::script or self::style)]").filter { contains($0.text) }
            if children.isEmpty, element != root { found.append(element) }
            pending += children.reversed()
        }
        return found
    }

    private func values(in selection: JSONSelection, prefix: String) -> [Suggestion] {
        let found = selection.lazy.filter { $0.kind != .array && $0.kind != .object && contains($0.text) }
        return found.prefix(Self.placesMax).map {
            Suggestion(selector: "\(prefix)json:\($0.location)", position: 1, count: 1)
        }
    }

    /// Adds a selector for this element alone and, if it has similar elements, another for them all.
    private mutating func add(_ element: HTMLNode, _ suffix: String, _ document: HTMLDocument) {
        let kind = Self.candidates(for: element).first {
            $0.contains { ".[".contains($0) } && !$0.contains("#")
        }
        for selector in [Self.unique(element, in: document)] + (kind.map { [$0] } ?? []) {
            let matches = document.css(selector + suffix).nodes
            let index = matches.firstIndex { (suffix.isEmpty ? $0 : $0.parent) == element }
            let text = "css:" + selector + suffix
            guard let index, selector != kind || matches.count > 1 || !all.contains(where: { $0.count == 1 }),
                !all.contains(where: { $0.selector == text })
            else { continue }
            all.append(Suggestion(selector: text, position: index + 1, count: matches.count))
        }
    }

    // MARK: Selectors for an element

    /// A selector that matches only this element. It uses `:nth-of-type` only where no name is unique.
    private static func unique(_ element: HTMLNode, in document: HTMLDocument) -> String {
        var path = ""
        var current = element
        for _ in 0..<64 {
            let named = candidates(for: current).map { $0 + path }
            if let found = named.first(where: { document.css($0).nodes == [element] }) { return found }
            let earlier = current.xpath("preceding-sibling::*").count { $0.name == current.name }
            let hasTwins =
                earlier > 0 || current.xpath("following-sibling::*").contains { $0.name == current.name }
            let step = identifier(current.name) + (hasTwins ? ":nth-of-type(\(earlier + 1))" : "") + path
            guard let parent = current.parent else { return step }
            (path, current) = (" > " + step, parent)
        }
        return String(path.dropFirst(3))
    }

    /// Selectors that match the element: those of `names`, then the best of them under each named ancestor.
    private static func candidates(for element: HTMLNode) -> [String] {
        let own = names(of: element)
        let ancestors = sequence(first: element) { $0.parent }.dropFirst().prefix(ancestorsMax)
        let outer = ancestors.flatMap { names(of: $0).dropLast().prefix(2) }
        return own + outer.map { "\($0) \(own[0])" }
    }

    /// Simple selectors for the element, by id, attribute and class. The last is the bare tag name.
    private static func names(of element: HTMLNode) -> [String] {
        let tag = identifier(element.name)
        var names = element["id"].flatMap { isMeaningful($0) ? ["#" + identifier($0)] : nil } ?? []
        for attribute in namingAttributes {
            guard let value = element[attribute], isMeaningful(value) else { continue }
            names.append("\(tag)[\(attribute)=\(identifier(value))]")
        }
        if tag == "script", let type = element["type"], !type.contains(where: { "\"\\".contains($0) }) {
            names.append("script[type=\"\(type)\"]")
        }
        let classes = (element["class"] ?? "").split(whereSeparator: \.isWhitespace).filter(isMeaningful)
        return names + classes.prefix(4).map { "\(tag).\(identifier($0))" } + [tag]
    }

    /// Names with many digits are usually generated, and differ on the next page or after the next build.
    private static func isMeaningful(_ name: some StringProtocol) -> Bool {
        (1...60).contains(name.count) && name.count(where: \.isNumber) < 3
    }

    /// Source: CSSOM, "serialize an identifier".
    private static func identifier(_ name: some StringProtocol) -> String {
        name.unicodeScalars.enumerated().map { index, scalar in
            let character = Character(scalar)
            let isStart = index == 0 || (index == 1 && name.first == "-")
            if character.isLetter || "_-".contains(character) || (character.isNumber && !isStart) {
                return String(scalar)
            }
            let isPunctuation = (0x21...0x7E).contains(scalar.value) && !character.isNumber
            return isPunctuation ? "\\\(scalar)" : "\\\(String(scalar.value, radix: 16)) "
        }.joined()
    }
}
