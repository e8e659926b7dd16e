/// A sign that a regular expression for URLs does not say what its author meant.
package enum URLPatternMistake: Sendable, Equatable {
    /// It is anchored at a start that no http or https URL has, and this pattern is anchored as intended.
    case anchored(rightForm: String)
    /// Its `*` seems to stand for any text.
    case wildcard
    /// It starts with the `-` or `+` of another crawler's filter file.
    case signed

    private static let schemes = TextPattern(literal: #"^\^(?:\(\?:|\()?[a-z][a-z0-9|?+-]*\)?:"#)
    private static let anchors = TextPattern(literal: #"^(?:\(\?[a-z]+\))?(?:\(\?:|\()?\^"#)
    /// Nobody repeats a slash, a `=` or nothing, or writes `**`.
    private static let wildcards = TextPattern(literal: #"(?:^|[/=*])\*|[\w-]\*(?:\\?\.\w+\$?$|/)"#)
    private static let signs = TextPattern(literal: #"^[-+][\^/\\.(\[]"#)

    /// Nil for a pattern that looks right, or is for a scheme that is not crawled.
    package init?(_ text: String) {
        guard !Self.isForOtherScheme(text) else { return nil }
        if Self.signs.firstMatch(in: text) != nil {
            self = .signed
        } else if let form = Self.rightForm(ofAnchored: text) {
            self = .anchored(rightForm: form)
        } else if Self.wildcards.firstMatch(in: Self.withoutClasses(text)) != nil {
            self = .wildcard
        } else {
            return nil
        }
    }

    /// Whether it is like `^(ftp|mailto):`, which filter files for other crawlers have.
    package static func isForOtherScheme(_ text: String) -> Bool {
        schemes.firstMatch(in: text) != nil && (try? TextPattern(text))?.mayMatchURL == false
    }

    /// The parser's reason why `text` is no regular expression, with any advice. Nil if it is one.
    ///
    /// - Parameter flag: `--include` or `--exclude`; nil where no wildcards can be given.
    package static func fault(of text: String, flag: String? = nil) -> String? {
        do throws(ExtractionError) {
            _ = try TextPattern(text)
            return nil
        } catch {
            guard case .selector(_, let offset, let reason) = error else { return "\(error)" }
            let advice: String = URLPatternMistake(text).map { "; " + $0.advice(flag: flag) } ?? ""
            return "the regular expression \"\(text.prefix(200))\" is invalid at character \(offset + 1):"
                + " \(reason)\(advice)"
        }
    }

    /// - Parameter flag: As for `fault`.
    package func advice(flag: String?) -> String {
        switch self {
        case .anchored(let form): "^ stands for the start of the whole URL, so write \(form)"
        case .wildcard:
            "for any text, write .* in place of *, or [^/]* within a path segment"
                + (flag.map { "; \($0)-glob takes wildcards" } ?? "")
        case .signed: "remove the - or + before it, which counts as a character of the URL"
        }
    }

    private static func rightForm(ofAnchored text: String) -> String? {
        guard anchors.firstMatch(in: text) != nil, let pattern = try? TextPattern(text), !pattern.mayMatchURL
        else { return nil }
        // Each alternative has an anchor of its own, while the ^ of a class follows a bracket.
        var form: String = ""
        for index in text.indices {
            form.append(text[index])
            guard text[index] == "^", form.dropLast().last.map("|(:)".contains) ?? true else { continue }
            let rest: Substring = text[index...].dropFirst().drop { "(?:\\".contains($0) }
            let segment: Substring = rest.prefix { !"/|".contains($0) }
            let isHost: Bool = segment.contains("\\.") || segment.contains(".") && !segment.contains(".*")
            form += rest.first == "/" ? "https?://[^/]+" : isHost ? "https?://" : "https?://[^/]+/"
        }
        return (try? TextPattern(form))?.mayMatchURL == true ? form : nil
    }

    /// The text with a placeholder for each escaped class or literal star, and for each bracketed class.
    private static func withoutClasses(_ text: String) -> String {
        var plain: String = ""
        var isEscaped: Bool = false
        var isInClass: Bool = false
        for character in text {
            if exchange(&isEscaped, with: false) {
                if !isInClass { plain.append("./".contains(character) ? character : ")") }
            } else if character == "\\" {
                isEscaped = true
            } else if isInClass || character == "[" {
                isInClass = character != "]"
                if !isInClass { plain.append(")") }
            } else {
                plain.append(character)
            }
        }
        return plain
    }
}
