/// What an ASP.NET link or button does by script: it sets two hidden fields and submits the page's form.
struct Postback {
    private static let call: String = "__doPostBack("
    private static let optionsCall: String = "WebForm_PostBackOptions("

    let fields: [(key: String, value: String?)]
    /// The URL of a cross-page postback.
    let action: String?

    /// Nil if the element's `href` and `onclick` have no such call.
    init?(_ element: HTMLNode) {
        let href = (element["href"] ?? "").replacing("%27", with: "'").replacing("%22", with: "\"")
        guard let postback = Postback(script: href) ?? Postback(script: element["onclick"] ?? "") else {
            return nil
        }
        self = postback
    }

    init?(script: String) {
        let options = script.firstRange(of: Self.optionsCall)
        guard let call = options ?? script.firstRange(of: Self.call) else { return nil }
        // Inside `setTimeout('…')` the quotes are escaped.
        let arguments = Self.strings(in: script[call.upperBound...].replacing("\\'", with: "'"))
        guard arguments.count >= 2 else { return nil }
        fields = [("__EVENTTARGET", arguments[0]), ("__EVENTARGUMENT", arguments[1])]
        action = options != nil && arguments.count >= 4 && !arguments[3].isEmpty ? arguments[3] : nil
    }

    /// The string literals before the closing parenthesis.
    private static func strings(in text: Substring) -> [String] {
        var strings: [String] = []
        var rest = text.drop { !"'\")".contains($0) }
        while let quote = rest.popFirst(), quote != ")", let end = rest.firstIndex(of: quote) {
            strings.append(String(rest[..<end]))
            rest = rest[end...].dropFirst().drop { !"'\")".contains($0) }
        }
        return strings
    }
}
