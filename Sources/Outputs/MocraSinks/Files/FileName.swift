package import MocraFastPath

/// The relative path that a URL asks for: its host, its directories and a name.
///
/// No part is empty, hidden or too long, or has a slash or a control character.
package struct FileName: Sendable {
    package let directories: [String]
    /// Identifies the URL.
    package let source: String
    /// The `Content-Type` for a store that records one. Nil if it is unknown.
    package private(set) var mediaType: String?
    private var stem: String
    /// Empty, or an extension with its dot.
    private var suffix: String

    /// How many alternatives a file tries.
    package static let attemptsMax = 1_000
    /// Leaves room for a hash and an extension within the usual 255 bytes.
    private static let partBytesMax = 180
    private static let directoryBytesMax = 1_024
    /// Extensions that name the server's program and not the file.
    private static let programs: Set = [".php", ".asp", ".aspx", ".ashx", ".jsp", ".cgi", ".do"]

    /// The name for a response body.
    package init(_ url: WebURL, type: ContentType?, disposition: String?) {
        self.init(url, name: disposition.flatMap(ContentDisposition.fileName))
        if suffix.isEmpty || Self.programs.contains(suffix.lowercased()),
            let known = FileType.withMediaType(type?.essence)
        {
            suffix = "." + known.extensions[0]
        }
        if let type, Self.isPlain(type.essence) {
            let charset = type.charset.flatMap { Self.isPlain($0) ? "; charset=\($0)" : nil }
            mediaType = type.essence + (charset ?? "")
        }
    }

    /// The name for the content of a gzip file.
    package var decompressed: FileName {
        var name = self
        if suffix.lowercased() == ".gz" { name.suffix = "" }
        if suffix.lowercased() == ".tgz" { name.suffix = ".tar" }
        if suffix.lowercased() == ".tar.gz" { name.suffix = ".tar" }
        if mediaType?.contains("gzip") == true { name.mediaType = nil }
        return name
    }

    /// The name for a page's Markdown.
    package init(markdownOf url: WebURL) {
        self.init(url, name: nil)
        let isReplaced = Self.programs.union([".html", ".htm", ".xhtml", ".md"]).contains(suffix.lowercased())
        (stem, suffix) = (isReplaced ? stem : stem + suffix, ".md")
        mediaType = "text/markdown; charset=utf-8"
    }

    /// The name for a page's screenshot.
    package init(screenshotOf url: WebURL) {
        self.init(markdownOf: url)
        (suffix, mediaType) = (".png", "image/png")
    }

    private init(_ url: WebURL, name: String?) {
        source = url.fingerprint.description
        var segments = url.path.split(separator: "/", omittingEmptySubsequences: false)
        let own = segments.popLast().map(PercentEncoding.decoded) ?? ""
        var directories = [Self.safe(url.host + (url.port.map { "_\($0)" } ?? ""))]
        var bytesLeft = Self.directoryBytesMax
        for segment in segments where !segment.isEmpty {
            let directory = Self.safe(PercentEncoding.decoded(segment))
            bytesLeft -= directory.utf8.count + 1
            if bytesLeft < 0 { break }
            directories.append(directory)
        }
        self.directories = directories
        let whole = name ?? (own.isEmpty ? "index" : own)
        let ending = whole.utf8.reversed().prefix { ASCII.isLetter($0) || ASCII.isDigit($0) }.count
        let front = whole.utf8.dropLast(ending)
        let hasSuffix = (1...10).contains(ending) && front.count > 1 && front.last == UInt8(ascii: ".")
        stem = Self.safe(hasSuffix ? String(decoding: front.dropLast(), as: UTF8.self) : whole)
        suffix = hasSuffix ? String(decoding: whole.utf8.suffix(ending + 1), as: UTF8.self) : ""
        if suffix != "", stem.hasSuffix(".tar") {
            (stem, suffix) = (String(stem.dropLast(4)), ".tar" + suffix)
        }
        // URLs that differ only in their queries would otherwise compete for one name.
        if name == nil, url.query != nil { stem += "-" + source.prefix(8) }
    }

    var last: String { stem + suffix }

    /// Its extension in lower case. Nil unless that may name a format.
    package var ending: String? {
        guard !Self.programs.contains(suffix.lowercased()),
            let last = suffix.split(separator: ".").last?.lowercased(),
            last.contains(where: \.isLetter), !["bin", "dat", "tmp"].contains(last)
        else { return nil }
        return last
    }

    /// The type that its extension stands for. Nil unless that is well known.
    package var impliedType: ContentType? {
        FileType.withExtension(ending).map { ContentType(essence: $0.mediaTypes[0]) }
    }

    /// The usual extension of its media type, or else of its own extension. Nil if neither is well known.
    var knownExtension: String? {
        let essence: String? = mediaType.map { String($0.prefix { $0 != ";" }) }
        let type =
            FileType.withMediaType(["image/jpg", "image/pjpeg"].contains(essence) ? "image/jpeg" : essence)
            ?? FileType.withExtension(ending)
        return type?.extensions[0]
    }

    /// The name to try after `attempt` names turned out to be taken.
    package func alternative(_ attempt: Int) -> String {
        attempt == 0 ? last : "\(stem)-\(source.prefix(8))\(attempt > 1 ? "-\(attempt)" : "")\(suffix)"
    }

    /// Whether a server's text can go into a header without quoting.
    private static func isPlain(_ text: String) -> Bool {
        text.utf8.count <= 127
            && text.utf8.allSatisfy { ASCII.isLetter($0) || ASCII.isDigit($0) || "/+-._".utf8.contains($0) }
    }

    private static func safe(_ text: String) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            guard result.utf8.count + scalar.utf8.count <= partBytesMax else { break }
            let isInvisible =
                switch scalar.properties.generalCategory {
                case .control, .format, .lineSeparator, .paragraphSeparator: true
                default: false
                }
            // A leading dot would hide the file, or name the parent. A leading dash reads as an option.
            let isReserved = (result.isEmpty ? #"/\:*?"<>|.-"# : #"/\:*?"<>|"#).unicodeScalars.contains(
                scalar)
            result.unicodeScalars.append(isInvisible || isReserved ? "_" : scalar)
        }
        return result.isEmpty ? "_" : result
    }
}
