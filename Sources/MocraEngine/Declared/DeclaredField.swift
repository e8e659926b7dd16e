import MocraFastPath

/// An item's field in a declared module: how it is extracted, and the type that it is converted to.
///
/// Shape: a class, since every row would copy a struct with its selector and patterns.
final class DeclaredField: Sendable {
    /// The type of a field's value.
    enum Kind: String, Sendable, CaseIterable {
        case string, int, float, bool, url, time, list, file
    }

    enum Source: Sendable {
        case expression(PageExpression)
        case template(DeclaredTemplate)
        case content(DeclaredContent)
    }

    let name: String
    let source: Source
    /// Nil keeps the value as it is extracted, so a JSON number stays a number.
    let kind: Kind?
    /// The type of a list's elements.
    let elementKind: Kind?
    let isRequired: Bool
    let fallback: DeclaredValue?
    /// Whether leading and trailing whitespace is removed.
    private let isTrimmed: Bool
    /// Narrows the text to this pattern's first group, or else to its whole match.
    private let match: TextPattern?
    /// Decides between the readings of an ambiguous number or date.
    private let locale: ValueLocale?
    private let format: DateFormat?
    /// Whether its pattern selects part of a number on purpose.
    private let splitsNumbers: Bool
    /// Whether a list drops its empty and unconvertible elements instead of keeping their places.
    private let isCompact: Bool
    /// Whether it is selected from the whole page, even inside `each`.
    private let isPageLevel: Bool
    /// The type that each match is converted to.
    private let valueKind: Kind?
    private let isNumeric: Bool
    /// Whether its value comes from the page, and not from a template.
    let readsPage: Bool

    init(
        name: String, source: Source, kind: Kind?, elementKind: Kind?, isRequired: Bool,
        fallback: DeclaredValue?,
        isTrimmed: Bool, match: TextPattern?, locale: ValueLocale?, format: DateFormat?, splitsNumbers: Bool,
        isCompact: Bool, isPageLevel: Bool
    ) {
        self.name = name
        self.source = source
        self.kind = kind
        self.elementKind = elementKind
        self.isRequired = isRequired
        self.fallback = fallback
        self.isTrimmed = isTrimmed
        self.match = match
        self.locale = locale
        self.format = format
        self.splitsNumbers = splitsNumbers
        self.isCompact = isCompact
        self.isPageLevel = isPageLevel
        valueKind = elementKind ?? kind == .file ? .url : kind == .list ? elementKind : kind
        isNumeric = valueKind == .int || valueKind == .float
        readsPage = if case .template = source { false } else { true }
    }

    /// What the fields of one page share between its items.
    struct PageState {
        /// The parts that are its items.
        let parts: [DeclaredPart]
        var problems = FieldProblems()
        /// The values of page-level fields, by name.
        fileprivate var values: [String: DeclaredValue?] = [:]
        /// The decimal marks that a field's values show, by its name and their language.
        fileprivate var marks: [String: [String?: Set<Character>]] = [:]

        init(parts: [DeclaredPart]) { self.parts = parts }
    }

    /// A value before conversion, with the match that it came from, if any.
    private struct Found {
        var value: DeclaredValue
        var match: TextMatch?
        var origin: TextOrigin?
        var split: SplitDigits?
        /// Whether the selector gave all the text of `origin`, which the text of `split` can then replace.
        var isWholeText = false

        /// All matches of a pattern in one element share the search.
        mutating func findSplitDigits(after previous: Found?) {
            guard let origin else { return }
            split = previous?.origin == origin ? previous?.split : SplitDigits(in: origin)
            if let split, isWholeText { value = .text(split.text) }
        }
    }

    /// Extracts and converts the field's value. Nil if nothing matches or converts.
    ///
    /// Errors: `DeclaredError` if a template needs a field that the input lacks.
    func value(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput, _ state: inout PageState
    ) throws(DeclaredError) -> DeclaredValue? {
        guard isPageLevel else { return try extract(from: part, of: page, input, &state) }
        if let known = state.values[name] { return known }
        let value: DeclaredValue? = try extract(from: .page, of: page, input, &state)
        state.values[name] = .some(value)
        return value
    }

    private func extract(
        from part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput, _ state: inout PageState
    ) throws(DeclaredError) -> DeclaredValue? {
        guard case .list = kind else {
            guard var found = try findFirst(in: part, of: page, input) else { return nil }
            if isNumeric { found.findSplitDigits(after: nil) }
            return try converted(&found, page, input, &state)
        }
        let found = try findValues(in: part, of: page, input)
        var values: [DeclaredValue?] = []
        for var element in found { values.append(try converted(&element, page, input, &state)) }
        return list(values, found)
    }

    /// The matches that give the field's value or its elements.
    private func findValues(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput
    ) throws(DeclaredError) -> [Found] {
        var found: [Found] = []
        if kind == .list {
            found = try findAll(in: part, of: page, input)
        } else if let first = try findFirst(in: part, of: page, input) {
            found = [first]
        }
        for index in found.indices where isNumeric {
            found[index].findSplitDigits(after: index > 0 ? found[index - 1] : nil)
        }
        return found
    }

    /// Builds a list's value, or nil if it counts as missing. Unless the list is compact, each match keeps
    /// its place, so that cells stay in their columns.
    private func list(_ values: [DeclaredValue?], _ found: [Found]) -> DeclaredValue? {
        let present = values.compactMap { $0 }
        guard !present.isEmpty || !(isCompact || isRequired || fallback != nil) else { return nil }
        if isCompact { return .list(present) }
        let blanks = found.map { $0.value != .null && $0.value.text.allSatisfy(\.isWhitespace) }
        guard !present.isEmpty || blanks.contains(true) else { return nil }
        let isText = match == nil && (elementKind == nil || elementKind == .string)
        return .list(zip(values, blanks).map { $0 ?? ($1 && isText ? .text("") : .null) })
    }

    private func converted(
        _ found: inout Found, _ page: borrowing Response, _ input: DeclaredInput, _ state: inout PageState
    ) throws(DeclaredError) -> DeclaredValue? {
        guard narrow(&found, page) else { return nil }
        guard valueKind != nil else { return found.value }
        let conversion = try convert(found, page, input, &state)
        // A list of links often includes mailto: and javascript: URLs, so its failures are not reported.
        if conversion.problem != nil, kind != .list || valueKind != .url {
            let context = found.match?.context
            let text =
                "\(context?.before.suffix(12) ?? "")\(found.value.text)\(context?.after.prefix(12) ?? "")"
            state.problems.record(conversion, of: self, text: text)
        }
        return conversion.value
    }

    /// The tag of the value's language, which is empty if the page declares none. Nil unless the value is
    /// from visible text.
    private static func language(of found: Found, _ page: borrowing Response) -> String? {
        guard let origin = found.origin else { return nil }
        let header = page.headers("content-language")
        return origin.language(fallback: header.count == 1 ? header[0] : "")
    }

    /// The decimal marks that the field's unambiguous values show in one language. They are collected once,
    /// and only for a page that has an ambiguous value.
    private func marks(
        in language: String?, of page: borrowing Response, _ input: DeclaredInput, _ state: inout PageState
    ) throws(DeclaredError) -> Set<Character> {
        if let known = state.marks[name] { return known[language] ?? [] }
        var marks: [String?: Set<Character>] = [:]
        for part in isPageLevel ? [.page] : state.parts {
            for var found in try findValues(in: part, of: page, input) {
                guard narrow(&found, page) else { continue }
                let number = number(found, page)
                guard number.problem == nil, let mark = number.decimalMark else { continue }
                // The mark before split cents is not the page's.
                if found.split == nil { marks[Self.language(of: found, page), default: []].insert(mark) }
            }
        }
        state.marks[name] = marks
        return marks[language] ?? []
    }

    private func findAll(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput
    ) throws(DeclaredError) -> [Found] {
        switch source {
        case .content(let content):
            return try content.values(in: part, of: page, wantsFirst: false).map { Found(value: $0) }
        case .template(let template):
            return try template.value(input, page: page.url.href).elements.map { Found(value: $0) }
        case .expression(let expression):
            return page.select(expression, in: part).flatMap(\.elements).compactMap { part in
                let found = found(part)
                guard case .element(let node) = part, node.isTextAmongOthers, isTrimmed else { return found }
                // The white space between tags is not a cell.
                return found.value.text.allSatisfy(\.isWhitespace) ? nil : found
            }
        }
    }

    private func findFirst(
        in part: DeclaredPart, of page: borrowing Response, _ input: DeclaredInput
    ) throws(DeclaredError) -> Found? {
        switch source {
        case .content(let content):
            return try content.values(in: part, of: page, wantsFirst: true).first.map { Found(value: $0) }
        case .template(let template): return Found(value: try template.value(input, page: page.url.href))
        case .expression(let expression):
            guard let first = page.first(expression, in: part) else { return nil }
            guard case .url = valueKind else { return found(first) }
            // A URL is that of the first match that has one.
            let isLink = { (part: PagePart) in Response.link(of: part) != nil }
            let link = first.elements.first(where: isLink)
            return (link ?? page.select(expression, in: part).first(where: isLink)).map(found)
        }
    }

    private func found(_ part: PagePart) -> Found {
        switch part {
        case .element(let node) where valueKind == .url && (node.isElement || node.document.isXML):
            Found(value: node.link.map(DeclaredValue.text) ?? .null)
        // A field with `match` skips this case, so its pattern sees the whole `srcset` and can pick a URL.
        case _ where valueKind == .url && match == nil:
            Found(value: Response.link(of: part).map(DeclaredValue.text) ?? .null)
        case .element(let node) where isNumeric:
            if node.isNumber, match == nil, let number = Double(node.text) {
                Found(value: .number(number))
            } else {
                Found(value: .text(part.text), origin: node.textOrigin, isWholeText: node.isElement)
            }
        case .match(let match) where isNumeric && !splitsNumbers:
            Found(value: .text(match.value), match: match, origin: match.origin)
        default: Found(value: DeclaredValue(part), origin: part.textOrigin)
        }
    }

    /// Applies `trim` and `match`. Returns false if nothing is left.
    private func narrow(_ found: inout Found, _ page: borrowing Response) -> Bool {
        if isTrimmed, case .text(var text) = found.value {
            text.trim()
            found.value = .text(text)
        }
        if let match {
            guard let first = match.firstMatch(in: found.value.text, faults: page.facts.faults) else {
                return false
            }
            found.value = .text(first.value)
            found.match = isNumeric && !splitsNumbers ? first : nil
        }
        // An empty value counts as missing.
        return !found.value.isBlank
    }

    private func convert(
        _ found: Found, _ page: borrowing Response, _ input: DeclaredInput, _ state: inout PageState
    ) throws(DeclaredError) -> Conversion<DeclaredValue> {
        let value = found.value
        switch valueKind {
        case nil, .list: return Conversion(value)
        case .string: return Conversion(.text(value.text))
        case .int, .float:
            var reading = number(found, page)
            if reading.dependsOnField {
                let marks = try marks(in: Self.language(of: found, page), of: page, input, &state)
                if !marks.isEmpty { reading = number(found, page, fieldMarks: marks) }
            }
            let digits = Conversion(reading.value, reading.problem)
            if valueKind == .int { return digits.flatMap { Self.integer($0).map(DeclaredValue.integer) } }
            return digits.flatMap { Double($0) }.flatMap { $0.isFinite ? .number($0) : nil }
        case .bool: return Conversion(Self.boolean(value.text))
        // Only http and https URLs resolve.
        case .url, .file: return Conversion(resolve(value.text, page).map { .text($0.href) })
        case .time:
            var known = locale
            if known == nil { known = Self.language(of: found, page).flatMap(ValueLocale.ofPage) }
            let time =
                format.map { Conversion($0.read(value.text, locale: known)) }
                ?? DateReader(locale: known, isOfPage: locale == nil).read(value.text)
            return time.flatMap { .text($0.description) }
        }
    }

    private func number(_ found: Found, _ page: borrowing Response, fieldMarks: Set<Character> = [])
        -> NumberReading
    {
        guard case .text(var text) = found.value else { return NumberReading(found.value.text) }
        text.trim()
        var reader = NumberReader(locale: locale, wantsInteger: valueKind == .int)
        reader.fieldMarks = fieldMarks
        if locale == nil, found.match != nil || !NumberReader.isPlain(text) {
            let tag = Self.language(of: found, page)
            reader.isVisible = tag != nil
            reader.language = tag.flatMap(TextLanguage.init)
        }
        let number = found.match.map { reader.read($0) } ?? reader.read(text)
        guard let value = number.value, found.split?.spoils(value, isFromText: found.isWholeText) == true
        else { return number }
        return NumberReading(nil, .splitDigits)
    }

    /// Parses an integer, which may also be written as 5.0 or 5e3.
    private static func integer(_ text: String) -> Int? {
        if let number = Int(text) { return number }
        let whole = text.prefix { $0 != "." }
        if text[whole.endIndex...].dropFirst().allSatisfy({ $0 == "0" }), let number = Int(whole) {
            return number
        }
        return Double(text).flatMap { Int(exactly: $0) }
    }

    private func resolve(_ link: String, _ page: borrowing Response) -> WebURL? {
        if case .expression(let expression) = source {
            expression.resolve(link, on: page)
        } else {
            page.resolve(link)
        }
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
    /// Whether the pattern looks at a separator next to its match, and so splits a number on purpose.
    var looksAround: Bool { Self.separatorAssertion.firstMatch(in: description) != nil }

    private static let separatorAssertion = TextPattern(literal: #"\(\?=\\?[.,]|\(\?<=[^)]*[.,]\)|[.,]\\K"#)
}
