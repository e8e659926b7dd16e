internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// The commands of `mocra shell` that only read the current page.
struct ShellQuery {
    static let help = """
        css:SELECTOR     print the matches, as --select does; the selector may end in ::text or ::attr(NAME)
        xpath:EXPRESSION, json:PATH, regex:PATTERN, js:VARIABLE, header:NAME, rel:TYPE, response:PATH
                         chain selectors with >>, as in css:script >> json:$.id
        html [SELECTOR]  print the HTML of the matches, by default of the last selector
        suggest TEXT     print selectors that find this text
        title, text, links, headers, source
        robots [URL]     check whether robots.txt allows this page or the URL
        fetch URL        load another page; the URL may be relative
        quit
        """

    private var last: PageExpression?

    /// The lines of a command's output; nil for an unknown command.
    mutating func run(_ word: Substring, _ rest: String, line: Substring, on page: FixturePage) throws
        -> [String]?
    {
        let response = Response(page)
        switch word {
        case "title": return [response.title ?? ""]
        case "text": return [response.css("body").texts.first ?? response.text()]
        case "source": return [response.text()]
        case "links": return response.links().map(\.url.href)
        case "headers": return page.headers.map { "\($0.name): \($0.value)" }
        case "help": return [Self.help]
        case "suggest": return try Self.suggest(rest, response)
        case "html":
            if !rest.isEmpty { last = try Self.expression(rest[...]) ?? PageExpression("css", rest) }
            guard let last else { throw ExitError(ExitError.failed, "give a selector, as in: html css:h1") }
            return try Self.select(last, response) {
                if case .element(let node) = $0 { node.html } else { $0.text }
            }
        default:
            guard let expression = try Self.expression(line) else { return nil }
            last = expression
            return try Self.select(expression.includingEmptyCells, response, \.text)
        }
    }

    /// Reads `css:h1`, `css h1`, or a whole field of `--select` such as `title=css:h1`.
    private static func expression(_ line: Substring) throws -> PageExpression? {
        let head = line.prefix { $0 != ":" && !$0.isWhitespace }
        let language = head.split(separator: "=").last ?? ""
        let rest = line[head.endIndex...]
        // Two colons start a pseudo-element, as in `html header::text`.
        guard !rest.isEmpty, language == "css" || !rest.hasPrefix("::") else { return nil }
        return try PageExpression(language, String(rest.dropFirst()))
    }

    private static func select(
        _ expression: PageExpression, _ page: borrowing Response, _ show: (PagePart) -> String
    ) throws -> [String] {
        let found = page.select(expression).map(show)
        if let fault = page.extractionFault { throw ExitError(ExitError.failed, fault.description) }
        for warning in page.extractionWarnings { Terminal.printError("warning: \(warning.cause)") }
        if found.isEmpty { Terminal.printError("nothing matches") }
        return found
    }

    private static func suggest(_ text: String, _ page: borrowing Response) throws -> [String] {
        var text = text[...].trimmed
        if text.count > 2, text.first == "\"", text.last == "\"" { text = text.dropFirst().dropLast() }
        guard !text.isEmpty else {
            throw ExitError(ExitError.failed, "give a text, as in: suggest Add to basket")
        }
        let suggestions = SelectorSuggestions(for: String(text), on: page).all
        guard !suggestions.isEmpty else {
            throw ExitError(
                ExitError.failed, "the page does not have this text; a script may load it from another URL")
        }
        return suggestions.map {
            $0.selector + ($0.count > 1 ? "\t(match \($0.position) of \($0.count))" : "")
        }
    }
}
