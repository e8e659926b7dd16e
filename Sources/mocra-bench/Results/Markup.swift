/// HTML in which every interpolated string is escaped, so that a label or URL cannot become markup.
struct Markup: ExpressibleByStringInterpolation {
    struct StringInterpolation: StringInterpolationProtocol {
        var source: String = ""

        init(literalCapacity: Int, interpolationCount: Int) {}

        mutating func appendLiteral(_ literal: String) { source += literal }

        mutating func appendInterpolation(_ text: String) {
            // By scalar, because a combining mark makes "<" part of a different character.
            for scalar in text.unicodeScalars {
                switch scalar {
                case "&", "<", ">", "\"", "'": source += "&#\(scalar.value);"
                case "\0": source += "\u{FFFD}"
                default: source.unicodeScalars.append(scalar)
                }
            }
        }

        mutating func appendInterpolation(_ number: Double) { source += Display.fixed(number, digits: 1) }
        mutating func appendInterpolation(_ number: Int) { source += String(number) }
        mutating func appendInterpolation(html markup: Markup) { source += markup.source }

        mutating func appendInterpolation(each parts: [Markup]) {
            source += parts.map(\.source).joined(separator: "\n")
        }
    }

    let source: String

    init(stringLiteral literal: String) { source = literal }
    init(stringInterpolation: StringInterpolation) { source = stringInterpolation.source }
}
