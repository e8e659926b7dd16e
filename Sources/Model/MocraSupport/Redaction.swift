// Masks credentials in user input before an error message quotes it.

package import MocraFastPath

/// Masks secrets in raw text, without parsing it: the input that errors quote is usually malformed.
package enum Redaction {
    package static let mask = "********"

    private static let secretWords = ["pass", "pwd", "secret", "token", "key", "auth", "cookie"]

    /// Masks a URL's user information, and everything after a parameter such as `password=`.
    package static func text(_ text: String) -> String {
        var text = text
        let scheme = text.firstRange(of: "://")
        let start = scheme?.upperBound ?? text.startIndex
        if let at = text[start...].lastIndex(of: "@"), scheme != nil || text[..<at].contains(":") {
            text.replaceSubrange(start..<at, with: mask)
        }
        for sign in text.indices where text[sign] == "=" && namesSecret(text[..<sign].suffix(16)) {
            return text[...sign] + mask
        }
        return text
    }

    /// Quotes an invalid URL with its error. The parser can mistake a password for the host or port, so its
    /// message is omitted if anything was masked.
    package static func describe(_ error: URLError, in url: String) -> String {
        let masked = text(url)
        let reason = masked == url ? error.description : "not a valid http or https URL"
        return "\(masked.prefix(200).debugDescription): \(reason)"
    }

    /// Masks a DSN, header or PEM block that was given in place of the file that should contain it.
    package static func path(_ path: String) -> String {
        if path.contains("-----BEGIN") { return mask }
        if let colon = path.firstIndex(of: ":"), !path[..<colon].contains("/"), !path[..<colon].contains("=")
        {
            return path[...colon] + mask
        }
        return path.lowercased().hasPrefix("bearer ") ? mask : text(path)
    }

    /// Whether a key or parameter name suggests that its value is secret.
    package static func namesSecret(_ name: Substring) -> Bool {
        let name = name.lowercased()
        return secretWords.contains { name.contains($0) }
    }
}
