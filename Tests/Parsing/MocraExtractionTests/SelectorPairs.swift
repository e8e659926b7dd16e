// Generates equivalent CSS selectors and XPath expressions, and corrupted pages.
import Foundation
import TestSupport

/// The same query in CSS and in XPath.
struct SelectorPair: Hashable {
    var css: String
    var xpath: String
}

/// Generates random pairs from the markup that documentation pages use.
struct SelectorPairs {
    private var random: SeededRandom

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// Returns `count` distinct pairs.
    static func make(_ count: Int, seed: UInt64) -> [SelectorPair] {
        var pairs = SelectorPairs(seed: seed)
        var found: Set<SelectorPair> = []
        var result: [SelectorPair] = []
        while result.count < count {
            let pair = pairs.group()
            if found.insert(pair).inserted { result.append(pair) }
        }
        return result
    }

    private static let names = [
        "a", "a", "p", "p", "li", "li", "ul", "ol", "div", "div", "span", "code", "dl", "dt", "dd", "table",
        "tr", "td",
        "th", "tbody", "h1", "h2", "h3", "b", "i", "em", "strong", "section", "nav", "body", "html", "pre",
        "img", "br",
        "link", "script", "form", "input", "title", "svg", "path", "font", "blockquote",
    ]
    private static let classes = [
        "reference", "internal", "external", "pre", "literal", "headerlink", "highlight", "n", "related",
        "section",
        "std", "py", "sig", "docutils", "body", "fancy", "menu", "nosearch", "x",
    ]
    private static let attributes: [(name: String, ignoresCase: Bool, values: [String])] = [
        ("href", false, ["https:", "#", "index.html", ".html", "lang", "/"]),
        ("class", false, ["pre", "internal", "e"]),
        ("title", false, ["Permalink", "to this", "index"]), ("rel", true, ["next", "PREV", "style"]),
        ("type", true, ["text/css", "Text/", "javascript"]), ("id", false, ["module", "index", "toc", "-"]),
        ("name", false, ["q", "viewport"]), ("lang", true, ["en", "EN"]),
        ("src", false, ["_static", ".js", ".gif"]),
    ]

    private mutating func pick<Element>(_ choices: [Element]) -> Element {
        choices[Int.random(in: choices.indices, using: &random)]
    }

    private mutating func group() -> SelectorPair {
        let (suffix, step) = pick([("", ""), ("", ""), ("::text", "/text()"), ("::attr(href)", "/@href")])
        let parts = (0..<pick([1, 1, 1, 1, 2, 3])).map { _ in complex(depth: 2) }
        return SelectorPair(
            css: parts.map { $0.css + suffix }.joined(separator: ", "),
            xpath: parts.map { $0.path + step }.joined(separator: " | "))
    }

    /// Compound selectors joined by combinators. `condition` tests whether an element matches.
    private mutating func complex(depth: Int) -> (css: String, path: String, condition: String) {
        var (css, condition) = compound(depth: depth)
        var path = "//*[\(condition)]"
        for _ in 0..<pick([0, 0, 1, 1, 2]) {
            let next = compound(depth: depth)
            let (combinator, step, back) = pick([
                (" ", "//*", "ancestor::*"), (" ", "//*", "ancestor::*"), (" > ", "/*", "parent::*"),
                (" + ", "/following-sibling::*[1]", "preceding-sibling::*[1]"),
                (" ~ ", "/following-sibling::*", "preceding-sibling::*"),
            ])
            css += combinator + next.css
            path += "\(step)[\(next.condition)]"
            condition = "\(next.condition) and \(back)[\(condition)]"
        }
        return (css, path, condition)
    }

    private mutating func compound(depth: Int) -> (css: String, condition: String) {
        let name = pick(Self.names)
        var css = name
        var conditions = ["self::\(name)"]
        let hasName = pick([true, true, false])
        if !hasName { (css, conditions) = ("", []) }
        for _ in 0..<pick(!hasName ? [1, 1, 2] : [0, 0, 0, 1, 2]) {
            let test = test(name: hasName ? name : nil, depth: depth)
            css += test.css
            conditions.append(test.condition)
        }
        return (css, conditions.joined(separator: " and "))
    }

    private mutating func test(name: String?, depth: Int) -> (css: String, condition: String) {
        switch Int.random(in: 0..<14, using: &random) {
        case 0..<4:
            let name = pick(Self.classes)
            return (".\(name)", "contains(concat(' ', normalize-space(@class), ' '), ' \(name) ')")
        case 4:
            let name = pick(["index", "toc", "searchbox", "main"])
            return ("#\(name)", "@id = '\(name)'")
        case 5..<8: return attribute()
        case 8: return (":empty", "not(node())")
        case 9:
            return pick([
                (":only-child", "not(preceding-sibling::* or following-sibling::*)"),
                (":root", "not(parent::*)"),
            ])
        case 10 where depth > 0:
            let parts = (0..<pick([1, 2])).map { _ in complex(depth: depth - 1) }
            let condition = parts.map { "(\($0.condition))" }.joined(separator: " or ")
            let list = parts.map(\.css).joined(separator: ", ")
            return pick([(":not(\(list))", "not(\(condition))"), (":is(\(list))", "(\(condition))")])
        default: return place(name)
        }
    }

    private mutating func attribute() -> (css: String, condition: String) {
        let (name, ignoresCase, values) = pick(Self.attributes)
        var value = pick(values)
        let css = { (operation: String) in "[\(name)\(operation)'\(value)']" }
        let upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
        let found = ignoresCase ? "translate(@\(name), '\(upper)', '\(upper.lowercased())')" : "@\(name)"
        let operation = pick(["", "=", "~=", "|=", "^=", "$=", "*="])
        let written = css(operation)
        if ignoresCase { value = value.lowercased() }
        return switch operation {
        case "=": (written, "@\(name) and \(found) = '\(value)'")
        // `~=` never matches a value that contains white space.
        case "~=" where value.contains(" "): (written, "false()")
        case "~=": (written, "contains(concat(' ', normalize-space(\(found)), ' '), ' \(value) ')")
        case "|=": (written, "@\(name) and (\(found) = '\(value)' or starts-with(\(found), '\(value)-'))")
        case "^=": (written, "starts-with(\(found), '\(value)')")
        case "$=": (written, "substring(\(found), string-length(\(found)) - \(value.count - 1)) = '\(value)'")
        case "*=": (written, "contains(\(found), '\(value)')")
        default: ("[\(name)]", "@\(name)")
        }
    }

    /// Uses `-of-type` only with a tag name, because XPath cannot refer to the current element's name.
    private mutating func place(_ name: String?) -> (css: String, condition: String) {
        let isOfType = name != nil && pick([true, false])
        let isFromEnd = pick([true, false])
        let others =
            (isFromEnd ? "following-sibling::" : "preceding-sibling::") + (isOfType ? name ?? "*" : "*")
        let (step, offset) = (pick([0, 0, 1, 2, 3, -1, -2]), Int.random(in: -2...5, using: &random))
        let place = "(count(\(others)) + 1)"
        let condition =
            step == 0
            ? "\(place) = \(offset)"
            : "\(place) \(step > 0 ? ">=" : "<=") \(offset) and (\(place) - \(offset)) mod \(abs(step)) = 0"
        let kind = ":nth-\(isFromEnd ? "last-" : "")\(isOfType ? "of-type" : "child")"
        let formula = step == 0 ? "\(offset)" : "\(step)n\(offset < 0 ? "" : "+")\(offset)"
        return ("\(kind)(\(formula))", condition)
    }
}

/// Corrupts pages, to imitate transfer and editing errors.
struct PageDamage {
    private static let insertions = [
        "<p>", "</p>", "<table>", "</table>", "<tr>", "<td>", "<b>", "</b>", "<a href=x>", "</a>", "<li>",
        "</ul>", "<div>",
        "</div>", "<svg>", "</svg>", "<select>", "<option>", "<template>", "</template>", "<!--", "-->",
        "<title>", "<script>",
        "</script>", "\"", "'", ">", "<", "&", "&amp", "<br/>", "</br>", "<form>", "<math><mi>", "<frameset>",
        "</body>", "<h1>",
        "<![CDATA[", "<x-y a a=b A=c>", "</",
    ]

    static func damage(_ page: [UInt8], _ random: inout SeededRandom) -> [UInt8] {
        var page = page
        for _ in 0..<Int.random(in: 1...12, using: &random) where page.count > 2 {
            let start = Int.random(in: 0..<page.count, using: &random)
            let end = min(page.count, start + Int.random(in: 0...64, using: &random))
            switch Int.random(in: 0..<6, using: &random) {
            case 0: page.removeSubrange(start..<end)
            case 1:
                page.insert(contentsOf: page[start..<end], at: Int.random(in: 0...page.count, using: &random))
            case 2: page[start] = UInt8(ascii: "<")
            case 3 where start > 200: page.removeSubrange(start...)
            default:
                let text = insertions[Int.random(in: insertions.indices, using: &random)]
                page.insert(contentsOf: Array(text.utf8), at: start)
            }
        }
        return page
    }
}

/// The documentation of Python and SQLite, as Debian has it.
enum DocumentationPages {
    private static let folders = ["/usr/share/doc/python3/html", "/usr/share/doc/sqlite3"]

    static func files() throws -> [String] {
        let files = folders.flatMap { link in
            // One folder is a symbolic link, which the enumerator would not follow.
            let folder = URL(fileURLWithPath: link).resolvingSymlinksInPath().path
            return
                (FileManager.default.enumerator(atPath: folder)?.compactMap { $0 as? String } ?? [])
                .filter { $0.hasSuffix(".html") }.sorted().map { folder + "/" + $0 }
        }
        guard files.count > 800 else {
            throw TestSupportError("python3-doc or sqlite3-doc is missing: run scripts/bootstrap --test")
        }
        return files
    }
}
