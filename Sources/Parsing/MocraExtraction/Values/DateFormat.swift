/// A date format with the directives of `strptime`: `%d/%m/%Y %H:%M`.
package struct DateFormat: Sendable {
    package static let accepted =
        "a strptime format with a year, such as \"%d/%m/%Y\" (%Y %y %m %b %B %d %e %a %A %H %I %M %S %f %p %z"
        + " %Z %F %T %s %%, each part once)"

    private static let directives: [Character: String] = [
        "Y": "(?<year>[0-9]{4})", "y": "(?<year>[0-9]{2})", "m": "(?<month>[0-9]{1,2})",
        "b": #"(?<month>[\pL\pM]+)\.?"#, "d": "(?<day>[0-9]{1,2})", "a": #"[\pL\pM-]+\.?"#,
        "H": "(?<hour>[0-9]{1,2})", "M": "(?<minute>[0-9]{1,2})", "S": "(?<second>[0-9]{1,2})",
        "f": "(?<fraction>[0-9]+)", "p": #"(?<half>[ap])\.? ?m\.?"#,
        "z": "(?<offset>z|[+-][0-9]{2}(?::?[0-9]{2})?)", "Z": "(?<zone>[a-z]+)",
        "s": "(?<epoch>-?[0-9]{1,11})",
        "%": "%",
    ]
    private static let aliases: [Character: String] = [
        "B": "%b", "e": "%d", "A": "%a", "I": "%H", "F": "%Y-%m-%d", "T": "%H:%M:%S",
    ]

    private let pattern: TextPattern

    /// Nil unless the format is as `accepted` describes.
    package init?(_ format: String) {
        guard let source = Self.expression(format[...].trimmed),
            source.contains("<year>") || source.contains("<epoch>"),
            let pattern = try? TextPattern("^\(source)$")
        else { return nil }
        self.pattern = pattern
    }

    private static func expression(_ format: Substring) -> String? {
        var source = ""
        var rest = format
        while let character = rest.popFirst() {
            guard character == "%" else {
                for scalar in (character.simplified?.lowercased() ?? "").unicodeScalars {
                    source += scalar == " " ? " ?" : "\\x{\(String(scalar.value, radix: 16))}"
                }
                continue
            }
            if rest.first == "-" { rest.removeFirst() }
            guard let name = rest.popFirst(),
                let part = directives[name] ?? aliases[name].flatMap({ expression($0[...]) })
            else { return nil }
            source += part
        }
        return source
    }

    /// Nil unless the whole text has this format.
    package func read(_ text: String, locale: ValueLocale?) -> WallClockInstant? {
        guard let text = DateReader.normalized(text), let match = pattern.firstMatch(in: text) else {
            return nil
        }
        if let seconds = match["epoch"].flatMap({ Int64($0) }) {
            return WallClockInstant(milliseconds: seconds * 1_000)
        }
        var parts = DateParts()
        let name = match["month"] ?? "1"
        guard parts.setTime(match),
            let year = DateParts.year(match["year"] ?? "", locale, isHistoric: Int(name) == nil),
            let month = Int(name) ?? DateParts.month(name, locale) ?? ValueLocale.commonMonths[name],
            let day = Int(match["day"] ?? "1"),
            let offset = parts.offsetMinutes ?? DateParts.zones[match["zone"] ?? "utc"]
        else { return nil }
        parts.year = year
        parts.month = month
        parts.day = day
        parts.offsetMinutes = offset
        return parts.instant
    }
}
