/// Translates a URL pattern with wildcards into a regular expression for `URLPatterns`.
///
/// Shape: `*` is any text within a host or a path segment, `**` is any text, `{a,b}` is one of several, and
/// `[0-9]` is one character of a class. Every other character, `?` too, stands for itself. A pattern without
/// a query matches any query.
package enum URLGlob {
    package struct Fault: Error, Equatable, CustomStringConvertible {
        package let description: String
    }

    private static let anyOrigin: String = "^https?://[^/]+"

    /// The start of `glob` decides where it applies: a scheme or a host at the URL's start, a slash at the
    /// path's start, and anything else at any segment of the path.
    package static func expression(for glob: String) throws(Fault) -> String {
        guard !glob.isEmpty else { throw Fault(description: "the pattern is empty") }
        guard !glob.hasPrefix("^"), !glob.hasSuffix("$"), !glob.contains("\\"), !glob.contains("/.*") else {
            throw Fault(description: "it is a regular expression: use the option without -glob")
        }
        guard !glob.contains("#") else { throw Fault(description: "a crawled URL has no fragment") }
        var rest: Substring = glob[...]
        var start: String
        let first: Substring = rest.prefix { $0 != "/" && $0 != "?" }
        if first.hasSuffix(":"), rest.dropFirst(first.count).hasPrefix("//") {
            let scheme: String = try translate(first.lowercased()[...], star: "[a-z]*")
            rest = rest.dropFirst(first.count + 2)
            start = "^\(scheme)//" + (try host(&rest))
        } else if first.contains("."), !first.contains("**"), rest.dropFirst(first.count).hasPrefix("/") {
            start = "^https?://" + (try host(&rest))
        } else {
            start = anyOrigin
            // In "*/docs/*", the first star includes the host.
            if rest.hasPrefix("*/") { rest = "*" + rest }
            if !rest.hasPrefix("/") {
                rest = (rest.hasPrefix("?") ? "/**" : rest.hasPrefix("**") ? "/" : "/**/") + rest
            }
        }
        let path: Substring = rest.prefix { $0 != "?" }
        guard path.endIndex == rest.endIndex else {
            return start + (try translate(path.isEmpty ? "/" : path, star: "[^/?]*"))
                + (try translate(rest[path.endIndex...], star: ".*")) + "$"
        }
        // A host alone stands for all its pages, and a directory's tree includes the directory.
        if path.isEmpty { return start + "/" }
        if path.hasSuffix("/**") {
            return start + (try translate(path.dropLast(3), star: "[^/?]*")) + #"(?:[/?]|$)"#
        }
        return start + (try translate(path, star: "[^/?]*")) + #"(?:\?|$)"#
    }

    /// Consumes the host. Without a port, it matches any.
    private static func host(_ rest: inout Substring) throws(Fault) -> String {
        let name: Substring = rest.prefix { $0 != "/" && $0 != "?" }
        rest = rest[name.endIndex...]
        return try translate(name.lowercased()[...], star: "[^/]*")
            + (name.contains(":") ? "" : #"(?::\d+)?"#)
    }

    private static func translate(_ text: Substring, star: String) throws(Fault) -> String {
        var expression: String = ""
        var rest: Substring = text
        var depth: Int = 0
        var isInName: Bool = false
        while let character = rest.popFirst() {
            if "?&=".contains(character) { isInName = character != "=" && text.first == "?" }
            if character == "[", let choice = characterClass(&rest, isInName: isInName) {
                expression += choice
                continue
            }
            switch character {
            case "*" where rest.first == "*":
                rest = rest.drop { $0 == "*" }
                // Between slashes it also stands for no segment at all.
                let isSegment: Bool = expression.hasSuffix("/") && rest.first == "/"
                if isSegment { rest.removeFirst() }
                expression += isSegment ? "(?:[^?]*/)?" : star == ".*" ? star : "[^?]*"
            case "*": expression += star
            case "{":
                depth += 1
                expression += "(?:"
            case "," where depth > 0: expression += "|"
            case "}" where depth > 0:
                depth -= 1
                expression += ")"
            case " ": expression += "%20"
            case _ where ".?+^$|()[]}".contains(character): expression += "\\\(character)"
            default: expression.append(character)
            }
        }
        guard depth == 0 else { throw Fault(description: "a { has no } in the same part of the URL") }
        return expression
    }

    /// Consumes a class after its `[`. Nil if the bracket stands for itself, as in an IPv6 host.
    ///
    /// URLs have brackets of their own. So unless a class has only ranges, it also matches its own text, as
    /// in `/[slug]/`, and in a parameter's name nothing else, as in `?filter[color]=`.
    private static func characterClass(_ rest: inout Substring, isInName: Bool) -> String? {
        let isNegated: Bool = rest.first == "!" || rest.first == "^"
        let members: Substring = rest.dropFirst(isNegated ? 1 : 0).prefix {
            $0.isASCII && ($0.isLetter || $0.isNumber || "-._~".contains($0))
        }
        guard !members.isEmpty, rest[members.endIndex...].first == "]" else { return nil }
        var set: String = ""
        var hasSingles: Bool = false
        var unread: Substring = members
        while let first = unread.popFirst() {
            if unread.first == "-", let last = unread.dropFirst().first {
                guard first <= last, first.isNumber == last.isNumber, first.isLowercase == last.isLowercase,
                    first.isUppercase == last.isUppercase, first.isLetter || first.isNumber
                else { return nil }
                set += "\(first)-\(last)"
                unread = unread.dropFirst(2)
            } else {
                set += first == "-" ? #"\-"# : String(first)
                hasSingles = true
            }
        }
        guard !hasSingles || !isInName else { return nil }
        rest = rest[members.endIndex...].dropFirst()
        if isNegated { return "[^/?\(set)]" }
        return hasSingles ? #"(?:[\#(set)]|\[\#(members.replacing(".", with: #"\."#))\])"# : "[\(set)]"
    }
}
