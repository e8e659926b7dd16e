// How a field of a declared module is found on a page, and what type it gets.
// Must not know files or nodes.

import MocraFastPath

/// What of a page is searched: all of it, or one of the parts that `each` found.
enum DeclaredPart {
    case page
    case element(HTMLNode)
    case value(JSONNode)

    /// The text or JSON of a row, and the cost of reading it in bytes.
    var content: (bytes: [UInt8], cost: Int) {
        switch self {
        case .page: return ([], 0)
        case .element(let node):
            let (text, cost) = node.readText()
            return (Array(text.utf8), cost)
        case .value(let node):
            let json = node.json
            return (json, json.count)
        }
    }
}

/// A field of an item.
struct DeclaredField: Sendable {
    /// What a value is made into.
    enum Kind: String, Sendable, CaseIterable {
        case string, int, float, bool, url, time, list
    }

    enum Source: Sendable {
        case expression(PageExpression)
        case template(DeclaredTemplate)
    }

    var name: String
    var source: Source
    /// Nil: as it is found, a number of JSON as a number.
    var kind: Kind?
    /// Of a list's elements.
    var elementKind: Kind?
    var isRequired = false
    var fallback: DeclaredValue?
    /// Whether white space around a text is dropped.
    var isTrimmed = true
    /// What of the text counts: the first group of this, or all that it matches.
    var match: TextPattern?
    /// Decides between the readings of an ambiguous number or date.
    var locale: ValueLocale?
    var format: DateFormat?
    /// Whether its pattern selects part of a number on purpose.
    var splitsNumbers = false

    /// A value before conversion, with the match that it came from, if any.
    private struct Found {
        var value: DeclaredValue
        var match: TextMatch?
        var split: SplitDigits?
    }

    private var valueKind: Kind? { kind == .list ? elementKind : kind }
    private var isNumeric: Bool { valueKind == .int || valueKind == .float }

    /// The value that is found; nil where there is none that fits.
    ///
    /// Errors: `DeclaredError` for a template whose input lacks something.
    func value(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput,
        _ problems: inout FieldProblems
    ) throws(DeclaredError) -> DeclaredValue? {
        var values: [DeclaredValue] = []
        for found in try find(in: part, of: page, input) {
            guard let found = narrowed(found, page) else { continue }
            let conversion = convert(found, page)
            if let value = conversion.value { values.append(value) }
            // A list of links may well include mailto: and javascript: ones.
            guard conversion.problem != nil, elementKind != .url else { continue }
            let context = found.match?.context
            let text =
                "\(context?.before.suffix(12) ?? "")\(found.value.text)\(context?.after.prefix(12) ?? "")"
            problems.record(conversion, of: self, text: text)
        }
        return kind == .list && !values.isEmpty ? .list(values) : values.first
    }

    private func find(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput
    ) throws(DeclaredError) -> [Found] {
        let values: [DeclaredValue]
        let max = kind == .list ? Int.max : 1
        switch source {
        case .template(let template):
            values = [try template.value(input, page: page.url.href)]
        case .expression(.regex(let pattern)) where isNumeric:
            let all = pattern.matches(in: part, of: page)
            let matches = kind == .list ? Array(all) : all.firstMatch.map { [$0] } ?? []
            return matches.map { Found(value: .text($0.value), match: splitsNumbers ? nil : $0) }
        case .expression(let expression) where valueKind == .url:
            values = expression.links(in: part, of: page, max: max).prefix(max).map(DeclaredValue.text)
        case .expression(let expression):
            if isNumeric, let selection = expression.selection(in: part, of: page) {
                let texts = kind == .list ? selection.texts : selection.nodes.prefix(1).map(\.text)
                return zip(selection.nodes, texts).map { numeric($0, text: $1) }
            }
            values = expression.values(in: part, of: page, max: max)
        }
        return (kind == .list ? values.flatMap(\.elements) : values).map { Found(value: $0) }
    }

    private func numeric(_ node: HTMLNode, text: String) -> Found {
        if node.isNumber, match == nil, let number = Double(text) { return Found(value: .number(number)) }
        let split = SplitDigits(in: node)
        if valueKind == .float, let price = split?.price(in: text) { return Found(value: .text(price)) }
        return Found(value: .text(text), split: split)
    }

    /// After `trim` and `match`; nil if nothing is left.
    private func narrowed(_ found: Found, _ page: borrowing Response) -> Found? {
        var found = found
        if case .text(let text) = found.value, isTrimmed { found.value = .text(String(text[...].trimmed)) }
        if let match {
            let faults = page.facts.faults
            var first = match.firstMatch(in: found.value.text, faults: faults)
            // Version 0.1.0 left the CDATA markers in a feed's titles, and patterns strip them.
            if first == nil, match.description.contains("CDATA"), page.document.isXML {
                first = match.firstMatch(in: "<![CDATA[\(found.value.text)]]>", faults: faults)
            }
            guard let first else { return nil }
            found = Found(
                value: .text(first.value), match: isNumeric && !splitsNumbers ? first : nil,
                split: found.split)
        }
        // An element without a text says nothing.
        return found.value == .null || found.value == .text("") ? nil : found
    }

    private func convert(_ found: Found, _ page: borrowing Response) -> Conversion<DeclaredValue> {
        let value = found.value
        switch valueKind {
        case nil, .list: return Conversion(value)
        case .string: return Conversion(.text(value.text))
        case .int: return number(found).flatMap { Self.integer($0).map(DeclaredValue.integer) }
        case .float: return number(found).flatMap { Double($0) }.flatMap { $0.isFinite ? .number($0) : nil }
        case .bool: return Conversion(Self.boolean(value.text))
        // An address of another scheme is no page's.
        case .url: return Conversion(Self.resolve(value.text, page).map { .text($0.href) })
        case .time:
            let time =
                format.map { Conversion($0.read(value.text, locale: locale)) }
                ?? DateReader(locale: locale).read(value.text)
            return time.flatMap { .text($0.description) }
        }
    }

    private func number(_ found: Found) -> Conversion<String> {
        guard case .text(let text) = found.value else { return Conversion(found.value.text) }
        let reader = NumberReader(locale: locale, wantsInteger: valueKind == .int)
        var number = found.match.map { reader.read($0) } ?? reader.read(String(text[...].trimmed))
        if number.problem == nil, let split = found.split, text.contains(split.joined) {
            number.problem = .splitDigits
        }
        return number
    }

    /// Also takes 5.0 and 5e3.
    private static func integer(_ text: String) -> Int? {
        let whole = text.prefix { $0 != "." }
        if text[whole.endIndex...].dropFirst().allSatisfy({ $0 == "0" }), let number = Int(whole) {
            return number
        }
        return Double(text).flatMap { Int(exactly: $0) }
    }

    /// By the page's `base`, if it is HTML.
    private static func resolve(_ link: String, _ page: borrowing Response) -> WebURL? {
        if page.isHTML { return page.document.resolve(link) }
        // What is no URL is no value: the field is missing.
        return try? WebURL(link, base: page.url)
    }

    private static func boolean(_ text: String) -> DeclaredValue? {
        switch text.lowercased() {
        case "true", "yes", "on", "1": .boolean(true)
        case "false", "no", "off", "0": .boolean(false)
        default: nil
        }
    }
}

extension TextPattern {
    fileprivate func matches(in part: DeclaredPart, of page: borrowing Response) -> TextMatches {
        switch part {
        case .page: page.regex(self)
        case .element(let node): node.regex(description)
        case .value(let node): TextMatches(self, in: [Array(node.text.utf8)], faults: page.facts.faults)
        }
    }

    /// Whether the pattern looks at a separator next to its match, and so splits a number on purpose.
    var looksAround: Bool { Self.separatorAssertion.firstMatch(in: description) != nil }

    private static let separatorAssertion = TextPattern(literal: #"\(\?=\\?[.,]|\(\?<=[^)]*[.,]\)|[.,]\\K"#)
}

extension PageExpression {
    /// What it finds in a part of a page, so many at most. In a value of JSON only paths and patterns find
    /// something.
    func values(
        in part: DeclaredPart, of page: borrowing Response, max: Int = .max
    ) -> [DeclaredValue] {
        switch self {
        case .css, .xpath:
            guard let selection = selection(in: part, of: page) else { return [] }
            let texts = max == 1 ? selection.nodes.prefix(1).map(\.text) : selection.texts
            return texts.map(DeclaredValue.text)
        case .json(let path):
            return nodes(path, in: part, of: page).prefix(max).map(DeclaredValue.init)
        case .regex(let pattern):
            let texts = pattern.matches(in: part, of: page)
            return (max == 1 ? texts.firstValue.map { [$0] } ?? [] : texts.texts).map(DeclaredValue.text)
        }
    }

    /// The links that it finds, as they are written: of elements their `href` or `src`.
    fileprivate func links(in part: DeclaredPart, of page: borrowing Response, max: Int) -> [String] {
        if let selection = selection(in: part, of: page) { return Array(selection.links.prefix(max)) }
        return values(in: part, of: page, max: max).flatMap(\.elements).map(\.text)
    }

    /// Where what it finds leads to, absolute.
    func urls(of page: borrowing Response) -> [WebURL] {
        if let selection = selection(in: .page, of: page) { return selection.urls }
        let url = page.url
        // What is no URL leads nowhere, as with links of HTML.
        return links(in: .page, of: page, max: .max).compactMap { try? WebURL($0, base: url) }
    }

    /// The parts of a page that `each` names.
    func parts(of page: borrowing Response) -> [DeclaredPart] {
        if case .json(let path) = self { return page.json(path).nodes.map(DeclaredPart.value) }
        return (selection(in: .page, of: page)?.nodes ?? []).map(DeclaredPart.element)
    }

    /// Nil for expressions that are not of HTML, and for parts that are not.
    func selection(in part: DeclaredPart, of page: borrowing Response) -> HTMLSelection? {
        switch (self, part) {
        case (.css(let selector), .page): page.document.css(selector)
        case (.css(let selector), .element(let node)): node.css(selector)
        case (.xpath(let expression), .page): page.document.xpath(expression)
        case (.xpath(let expression), .element(let node)): node.xpath(expression)
        default: nil
        }
    }

    private func nodes(_ path: JSONPath, in part: DeclaredPart, of page: borrowing Response) -> [JSONNode] {
        switch part {
        case .page: page.json(path).nodes
        case .element(let node): node.json(path.description).nodes
        case .value(let node): node.json(path).nodes
        }
    }
}
