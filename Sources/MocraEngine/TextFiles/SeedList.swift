// Reads seed URLs from plain lists, spreadsheet exports and domain rankings.

package import MocraFastPath

/// The URLs of a seed list, and an account of the rows that gave none.
package struct SeedList: Sendable {
    /// Why a text is not a usable seed URL. Credentials are masked.
    package struct InvalidURL: Error {
        package let message: String
    }

    package static let bytesMax = 1 << 30
    private static let messagesMax = 20
    /// Endings that mark a file name, which would otherwise pass for a domain.
    private static let fileExtensions: Set<String> = [
        "csv", "tsv", "txt", "xls", "xlsx", "htm", "html", "php", "aspx", "xml", "json", "pdf", "jpg", "png",
    ]

    /// In file order, with duplicates.
    package private(set) var urls: [WebURL] = []
    /// Invalid rows, as `line 3: …`.
    package private(set) var problems: [String] = []
    /// Guesses about the encoding or layout.
    package private(set) var warnings: [String] = []

    package init(path: String) throws(TextFileError) {
        self.init(try TextFile(path: path, bytesMax: Self.bytesMax))
    }

    package init(_ file: TextFile) {
        let layout = SeedLayout.detect(in: file)
        if let warning = layout.warning { warnings.append(warning) }
        var invalid = 0
        var guessedLine: Int?
        var wideLine: Int?
        for row in DelimitedRows(lines: file.lines[...], delimiter: layout.delimiter) {
            let number = row.line.number
            if row.cells == layout.header { continue }
            if row.line.isBlankOrComment, !row.cells.contains(where: Self.looksLikeURL) { continue }
            if !layout.header.isEmpty,
                row.cells.dropFirst(layout.header.count).contains(where: { !$0.isEmpty })
            {
                wideLine = wideLine ?? number
            }
            let isPreamble = urls.isEmpty && !row.line.text.contains("/")
            if number < layout.headerLine, !row.line.text.contains("://") { continue }
            var cell = layout.column < row.cells.count ? row.cells[layout.column] : ""
            // Without a header, indentation or a missing rank can shift a row's URL.
            if cell.isEmpty, layout.header.isEmpty { cell = row.cells.first(where: Self.looksLikeURL) ?? "" }
            do throws(InvalidURL) {
                guard !cell.contains("\n"), !cell.contains("\t"), !cell.contains(" http://"),
                    !cell.contains(" https://")
                else {
                    throw InvalidURL(message: "expected a single URL; put each on its own row")
                }
                urls.append(try Self.url(Self.addingScheme(to: cell) ?? cell))
                if row.line.hasGuessedEncoding, !cell.allSatisfy(\.isASCII) {
                    guessedLine = guessedLine ?? number
                }
            } catch {
                if isPreamble, layout.headerLine == 0, layout.hasURLs, warnings.count < Self.messagesMax {
                    warnings.append("line \(number) has no URL and was skipped as a title")
                    continue
                }
                invalid += 1
                if invalid <= Self.messagesMax { problems.append("line \(number): \(error.message)") }
            }
        }
        if invalid > Self.messagesMax { problems.append("\(invalid - Self.messagesMax) more invalid rows") }
        if let wideLine {
            warnings.append("line \(wideLine) has more cells than the header; quote URLs that need it")
        }
        if let guessedLine {
            warnings.append(
                "line \(guessedLine) is not UTF-8 and was read as Windows-1252; if that is wrong, save the"
                    + " file as UTF-8")
        }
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

    static func looksLikeURL(_ cell: String) -> Bool {
        let start = cell.prefix(8).lowercased()
        return start.hasPrefix("http://") || start == "https://" || addingScheme(to: cell) != nil
    }

    /// Completes `example.org/path`. Nil unless the text starts with a domain, an IP address or localhost.
    private static func addingScheme(to text: String) -> String? {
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
            guard labels.count > 1, let last = labels.last?.lowercased(), last.utf8.count > 1,
                last.allSatisfy(\.isLetter) || last.hasPrefix("xn--"), !fileExtensions.contains(last),
                host.allSatisfy({ $0.isLetter || $0.isNumber || "-._".contains($0) })
            else { return nil }
        }
        let isSecure = port.map { $0 == 443 || $0 == 8_443 } ?? !isLocal
        return (isSecure ? "https://" : "http://") + text
    }
}
