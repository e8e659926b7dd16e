/// A well-known kind of file.
struct FileType: Sendable {
    /// A name for several types, such as `image`.
    let group: String
    /// The usual one comes first.
    let extensions: [String]
    let mediaTypes: [String]

    private init(_ group: String, _ extensions: String, _ mediaTypes: String...) {
        self.group = group
        self.extensions = extensions.split(separator: " ").map(String.init)
        self.mediaTypes = mediaTypes
    }

    private static let office = "application/vnd.openxmlformats-officedocument."
    private static let openDocument = "application/vnd.oasis.opendocument."

    static let all: [FileType] = [
        .init("html", "html htm", "text/html"), .init("html", "xhtml", "application/xhtml+xml"),
        .init("css", "css", "text/css"),
        .init("js", "js mjs", "text/javascript", "application/javascript", "application/x-javascript"),
        .init("image", "jpg jpeg", "image/jpeg"), .init("image", "png", "image/png"),
        .init("image", "gif", "image/gif"), .init("image", "webp", "image/webp"),
        .init("image", "avif", "image/avif"), .init("image", "svg", "image/svg+xml"),
        .init("image", "tiff tif", "image/tiff"), .init("image", "bmp", "image/bmp"),
        .init("image", "ico", "image/x-icon", "image/vnd.microsoft.icon"),
        .init("audio", "mp3", "audio/mpeg"), .init("audio", "m4a", "audio/mp4"),
        .init("audio", "ogg oga opus", "audio/ogg"), .init("audio", "flac", "audio/flac"),
        .init("audio", "wav", "audio/wav", "audio/x-wav"),
        .init("video", "mp4 m4v", "video/mp4"), .init("video", "webm", "video/webm"),
        .init("video", "mov", "video/quicktime"), .init("video", "mkv", "video/x-matroska"),
        .init("font", "woff2", "font/woff2"), .init("font", "woff", "font/woff", "application/font-woff"),
        .init("font", "ttf", "font/ttf"), .init("font", "otf", "font/otf"),
        .init("font", "eot", "application/vnd.ms-fontobject"),
        .init("document", "pdf", "application/pdf"), .init("document", "epub", "application/epub+zip"),
        .init("document", "doc", "application/msword"), .init("document", "rtf", "application/rtf"),
        .init("document", "xls", "application/vnd.ms-excel"),
        .init("document", "ppt", "application/vnd.ms-powerpoint"),
        .init("document", "docx", office + "wordprocessingml.document"),
        .init("document", "xlsx", office + "spreadsheetml.sheet"),
        .init("document", "pptx", office + "presentationml.presentation"),
        .init("document", "odt", openDocument + "text"),
        .init("document", "ods", openDocument + "spreadsheet"),
        .init("document", "odp", openDocument + "presentation"),
        .init("archive", "zip", "application/zip", "application/x-zip-compressed"),
        .init("archive", "gz tgz", "application/gzip", "application/x-gzip"),
        .init("archive", "tar", "application/x-tar"), .init("archive", "bz2", "application/x-bzip2"),
        .init("archive", "xz", "application/x-xz"), .init("archive", "zst", "application/zstd"),
        .init("archive", "7z", "application/x-7z-compressed"), .init("archive", "rar", "application/vnd.rar"),
        .init("text", "txt", "text/plain"), .init("text", "md", "text/markdown"),
        .init("text", "csv", "text/csv"), .init("text", "json", "application/json"),
        .init("text", "xml", "application/xml", "text/xml"),
    ]

    /// The signatures that several formats share, with the well-known ones among the others.
    fileprivate static let sharedSignatures: [String: [String]] = [
        "application/zip": ["docx", "xlsx", "pptx", "odt", "ods", "odp", "epub"], "application/gzip": ["svg"],
        "video/mp4": ["m4a", "mov", "avif"], "application/ogg": ["ogg"], "application/rtf": ["doc"],
        "image/tiff": [], "audio/mpeg": ["flac"], "application/postscript": [],
    ]

    /// Whether a file of this type may begin with the signature.
    func mayHave(signature: String) -> Bool {
        mediaTypes.contains(signature) || Self.sharedSignatures[signature]?.contains(extensions[0]) == true
    }

    static func withMediaType(_ essence: String?) -> FileType? {
        essence.flatMap { essence in all.first { $0.mediaTypes.contains(essence) } }
    }

    static func withExtension(_ ending: String?) -> FileType? {
        ending.flatMap { ending in all.first { $0.extensions.contains(ending) } }
    }
}

extension ContentType {
    /// Whether no valid file of this type is empty or begins as HTML does. Servers send HTML as an Office
    /// type on purpose, because spreadsheets open it.
    package var promisesBinaryFile: Bool {
        let group: String = FileType.withMediaType(essence)?.group ?? String(essence.prefix { $0 != "/" })
        return essence == "application/pdf"
            || ["image", "audio", "video", "font", "archive"].contains(group) && essence != "image/svg+xml"
    }

    /// The type of a file that begins with a known signature; nil for any other. Among the formats that share
    /// one, the declared type decides, and then the file's extension.
    package static func identified(
        by head: [UInt8], declaredAs declared: ContentType?, ending findEnding: () -> String?
    ) -> ContentType? {
        guard let signature = PayloadType.signature(of: head) else { return nil }
        let stated = FileType.withMediaType(declared?.essence)
        let own = stated?.mediaTypes.contains(signature) == true ? declared : nil
        guard let family = FileType.sharedSignatures[signature] else {
            return own ?? ContentType(essence: signature)
        }
        if let stated, family.contains(stated.extensions[0]) { return declared }
        if let declared, stated == nil, !declared.isText, !declared.isVague { return declared }
        let ending: String? = findEnding()
        let named = FileType.withExtension(ending)
        // Servers give the newer Office formats the types of the older ones.
        let newer = FileType.withExtension(stated.map { $0.extensions[0] + "x" })
        for case let type? in [named, newer] where family.contains(type.extensions[0]) {
            return ContentType(essence: type.mediaTypes[0])
        }
        // An extension such as `whl` names a format of its own.
        return own ?? ContentType(essence: ending != nil && named == nil ? binary : signature)
    }

    package static let binary: String = "application/octet-stream"

    /// Whether the type only says that the body is a file.
    private var isVague: Bool {
        ["octet", "binary", "download", "unknown", "*"].contains { essence.contains($0) }
    }
}

/// A list of file types, such as `pdf,image,.iso,application/wasm`.
package struct FileTypes: Sendable {
    /// As they were written.
    package let names: [String]
    private var groups: Set<String> = []
    private var extensions: Set<String> = []
    private var mediaTypes: Set<String> = []

    package static let accepted =
        "image, audio, video, font, document, archive, text, html, css, js, a common extension such as pdf,"
        + " any other extension with its dot (.iso), or a media type (application/wasm)"

    /// Nil if a name is not known.
    package init?(_ names: some Sequence<String>) {
        self.names = Array(names)
        for name in self.names.map({ $0.lowercased() }) {
            let known = FileType.all.filter { $0.group == name || $0.extensions.contains(name) }
            if known.contains(where: { $0.group == name }) { groups.insert(name) }
            if !known.isEmpty {
                extensions.formUnion(known.flatMap(\.extensions))
                mediaTypes.formUnion(known.flatMap(\.mediaTypes))
            } else if name.hasPrefix("."), name.count > 1 {
                extensions.insert(String(name.dropFirst()))
            } else if name.hasSuffix("/*") {
                groups.insert(String(name.dropLast(2)))
            } else if ContentType.parse(name)?.essence == name {
                mediaTypes.insert(name)
            } else {
                return nil
            }
        }
    }

    /// - Parameter ending: In lower case, without its dot.
    package func has(extension ending: String) -> Bool { extensions.contains(ending) }

    /// Whether the list names the group or one of its types.
    package func touches(group: String) -> Bool {
        groups.contains(group)
            || FileType.all.contains {
                $0.group == group
                    && !(extensions.isDisjoint(with: $0.extensions)
                        && mediaTypes.isDisjoint(with: $0.mediaTypes))
            }
    }

    /// Whether a response matches by media type or extension. An HTML response never matches by its name,
    /// because it is often an error page.
    ///
    /// - Parameter signature: That of the body. It overrules a known extension that it contradicts.
    package func contains(_ type: ContentType?, name: FileName, signature: String? = nil) -> Bool {
        if let type {
            if mediaTypes.contains(type.essence) { return true }
            if type.isHTML { return false }
            if groups.contains(String(type.essence.prefix { $0 != "/" })) { return true }
            if let signature, FileType.withExtension(name.ending)?.mayHave(signature: signature) == false {
                return false
            }
        }
        let name = name.last.lowercased()
        return extensions.contains { name.hasSuffix("." + $0) }
    }
}
