// Reads seed URLs from plain lists, spreadsheet exports and domain rankings.

package import MocraFastPath

/// The URLs of a seed list, and an account of the rows that gave none. `SeedReader` streams them instead.
package struct SeedList: Sendable {
    /// Why a text is not a usable seed URL. Credentials are masked.
    package struct InvalidURL: Error {
        package let message: String
    }

    /// What is wrong with a row that was used although it has invalid bytes.
    static let encodingWarning: String =
        "the text is not UTF-8, so other cells than the URL have lost characters; " + encodingRemedy
    /// Why a URL with invalid bytes is not fetched. Stored inputs are recognized by this text.
    package static let unreadableProblem: String = "the URL is in another encoding; " + encodingRemedy
    private static let encodingRemedy: String =
        "name the list's with --encoding, such as windows-1252, or save the file as UTF-8"

    package static let bytesMax = 1 << 30
    /// Endings that mark a file name, which would otherwise pass for a domain.
    private static let fileExtensions: Set<String> = [
        "csv", "tsv", "txt", "xls", "xlsx", "htm", "html", "php", "aspx", "xml", "json", "pdf", "jpg", "png",
        "jsonl", "ndjson", "toml", "yaml", "yml", "gz", "zst",
    ]

    /// In file order, with duplicates.
    package private(set) var seeds: [Seed] = []
    /// Invalid rows, as `line 3: …`.
    package let problems: [String]
    /// Guesses about the layout, and the like.
    package let warnings: [String]

    package var urls: [WebURL] { seeds.map(\.url) }

    package init(path: String) throws(TextFileError) {
        var reader = try SeedReader(try TextReader(list: try FileBytes(path: path), bytesMax: Self.bytesMax))
        while let seed = try reader.next() { seeds.append(seed) }
        (problems, warnings) = (reader.problems, reader.warnings)
    }

    /// Parses an absolute seed URL.
    package static func url(_ text: String) throws(InvalidURL) -> WebURL {
        let url: WebURL
        do throws(URLError) {
            url = try WebURL(text)
        } catch {
            throw InvalidURL(message: Redaction.describe(error, in: text))
        }
        guard !url.hasCredentials else {
            throw InvalidURL(
                message: "\(url.withoutCredentials.href): a user name and password in a URL are not sent; use"
                    + " --header 'Authorization: …' or the module's headers")
        }
        return url
    }

    /// Parses a cell of a list, which may lack its scheme.
    static func url(inCell cell: String) throws(InvalidURL) -> WebURL {
        if !cell.utf8.span.isWithin(0x21...0x7F) {
            if cell.unicodeScalars.contains("\u{FFFD}"), looksLikeURL(cell) || cell.contains("://") {
                throw InvalidURL(message: unreadableProblem)
            }
            if ["\n", "\t", " http://", " https://"].contains(where: { cell.contains($0) }) {
                throw InvalidURL(message: "expected a single URL; put each on its own row")
            }
        }
        return try url(addingScheme(to: cell) ?? cell)
    }

    static func looksLikeURL(_ cell: String) -> Bool {
        let start = cell.prefix(8).lowercased()
        return start.hasPrefix("http://") || start == "https://" || addingScheme(to: cell) != nil
    }

    /// Completes `example.org/path`. Nil unless the text starts with a domain, an IP address or localhost.
    static func addingScheme(to text: String) -> String? {
        let bytes = text.utf8.span
        if bytes.hasPrefix(ignoringCase: "http://", at: 0) || bytes.hasPrefix(ignoringCase: "https://", at: 0)
        {
            return nil
        }
        if isPlainDomain(text) { return "https://" + text }
        let authority = text.prefix { $0 != "/" && $0 != "?" && $0 != "#" }
        var host = authority
        var port: UInt16?
        if let colon = authority.lastIndex(of: ":"), authority.last != "]" {
            (host, port) = (authority[..<colon], UInt16(authority[colon...].dropFirst()))
            if port == nil { return nil }
        }
        let labels = host.split(separator: ".")
        let isAddress =
            host.first == "[" && host.contains(":")
            || labels.count == 4 && labels.allSatisfy { UInt8($0) != nil }
        let isLocal = isAddress || labels.last == "localhost"
        if !isLocal {
            // An invalid byte was most likely a letter, and its row must not pass for a header.
            let isLetter = { (character: Character) in character.isLetter || character == "\u{FFFD}" }
            guard labels.count > 1, let last = labels.last?.lowercased(), last.utf8.count > 1,
                last.allSatisfy(isLetter) || last.hasPrefix("xn--"), !fileExtensions.contains(last),
                host.allSatisfy({ isLetter($0) || $0.isNumber || "-._".contains($0) })
            else { return nil }
        }
        let isSecure = port.map { $0 == 443 || $0 == 8_443 } ?? !isLocal
        return (isSecure ? "https://" : "http://") + text
    }

    /// A shortcut for the commonest entry of a large list: a lowercase ASCII domain and nothing else.
    private static func isPlainDomain(_ text: String) -> Bool {
        let bytes = text.utf8.span
        var (lastLabel, isAlphabetic) = (0, true)
        for index in bytes.indices {
            switch bytes[index] {
            case UInt8(ascii: "a")...UInt8(ascii: "z"): continue
            case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"): isAlphabetic = false
            case UInt8(ascii: ".") where index > 0: (lastLabel, isAlphabetic) = (index + 1, true)
            default: return false
            }
        }
        guard lastLabel > 0, isAlphabetic, bytes.count - lastLabel > 1 else { return false }
        let last = String(Substring(text.utf8.suffix(bytes.count - lastLabel)))
        return last != "localhost" && !fileExtensions.contains(last)
    }
}
