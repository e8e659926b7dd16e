internal import Glibc

/// A document format other than HTML and plain text.
package enum DocumentFormat: Sendable, Equatable {
    case pdf, docx, odt, epub
    /// One that mocra has no converter for, such as a spreadsheet.
    case unsupported

    /// How much of a ZIP archive's end is searched for its list of members.
    private static let directoryBytesMax = 128 << 10
    private static let openDocument = "application/vnd.oasis.opendocument."
    private static let officeOpenXML = "application/vnd.openxmlformats-officedocument."
    private static let unsupportedTypes: Set<String> = [
        "application/msword", "application/vnd.ms-excel", "application/vnd.ms-powerpoint", "application/rtf",
        "text/rtf", "application/postscript", "image/vnd.djvu", "application/x-mobipocket-ebook",
    ]
    private static let extensions: [String: DocumentFormat] = [
        "pdf": .pdf, "docx": .docx, "odt": .odt, "epub": .epub, "doc": .unsupported, "xls": .unsupported,
        "xlsx": .unsupported, "ppt": .unsupported, "pptx": .unsupported, "ods": .unsupported,
        "odp": .unsupported, "rtf": .unsupported,
    ]

    /// Detects a response's document format; nil if it is no document. Servers often mislabel documents, so
    /// the bytes decide where they can.
    ///
    /// - Parameters:
    ///   - body: The body or its start. Empty if it is on disk or was skipped.
    ///   - name: The path of the file or URL. It counts only if the bytes and the media type say nothing.
    package static func of(body: RawSpan, type: ContentType?, name: String) -> DocumentFormat? {
        let signed = unsafe body.withUnsafeBytes { unsafe ofSignature($0) }
        if let signed { return signed }
        if let essence = type?.essence, let declared = ofMediaType(essence) {
            // A login form or an error page may take the place of a download.
            return ContentType.sniffsAsHTML(body) ? nil : declared
        }
        guard type?.isText != true else { return nil }
        let isOpen = unsafe body.withUnsafeBytes { unsafe $0.isEmpty || $0.starts(with: "PK".utf8) }
        guard isOpen, let dot = name.lastIndex(of: ".") else { return nil }
        return extensions[name[dot...].dropFirst().lowercased()]
    }

    /// Detects the format of a saved response from its bytes. Nil also if the file cannot be read.
    package static func of(fileAt path: String, size: Int) async -> DocumentFormat? {
        await BlockingPool.disk.run { ofEnds(ofFileAt: path, size: size) }
    }

    private static func ofEnds(ofFileAt path: String, size: Int) -> DocumentFormat? {
        do throws(FileDescriptor.Failure) {
            let file = try FileDescriptor(path, flags: O_RDONLY)
            var ends = try file.read(bytesMax: 128)
            if ends.starts(with: "PK".utf8) {
                ends += try file.read(from: max(0, size - directoryBytesMax), bytesMax: directoryBytesMax)
            }
            return unsafe ends.withUnsafeBytes { unsafe ofSignature($0) }
        } catch {
            return nil
        }
    }

    private static func ofMediaType(_ essence: String) -> DocumentFormat? {
        guard essence != "text/html" else { return nil }
        if essence == "application/pdf" || essence == "application/x-pdf" { return .pdf }
        if essence == "application/epub+zip" { return .epub }
        if essence == openDocument + "text" { return .odt }
        if essence == officeOpenXML + "wordprocessingml.document" { return .docx }
        let isOffice = essence.hasPrefix(openDocument) || essence.hasPrefix(officeOpenXML)
        return isOffice || unsupportedTypes.contains(essence) ? .unsupported : nil
    }

    private static func ofSignature(_ body: UnsafeRawBufferPointer) -> DocumentFormat? {
        let head: [UInt8] = unsafe Array(body.prefix(128))
        // Download scripts often print white space or a byte order mark first.
        let start = head.drop { $0 <= 0x20 || $0 == 0xEF || $0 == 0xBB || $0 == 0xBF }
        if start.starts(with: "%PDF-".utf8) { return .pdf }
        let compoundFile: [UInt8] = [0xD0, 0xCF, 0x11, 0xE0, 0xA1, 0xB1, 0x1A, 0xE1]
        if head.starts(with: compoundFile) || head.starts(with: "{\\rtf1".utf8) { return .unsupported }
        guard head.starts(with: "PK\u{3}\u{4}".utf8) else { return nil }
        // Source: OpenDocument 1.3 part 2, section 3.3, and EPUB 3.3, section 4.3.3.
        let first = head.dropFirst(30)
        if first.starts(with: "mimetypeapplication/epub+zip".utf8) { return .epub }
        if first.starts(with: "mimetype\(openDocument)text".utf8) { return .odt }
        if first.starts(with: "mimetype\(openDocument)".utf8) { return .unsupported }
        let directory: [UInt8] = unsafe Array(body.suffix(directoryBytesMax))
        func lists(_ name: String) -> Bool { directory.firstRange(of: Array(name.utf8)) != nil }
        if lists("word/document.xml") { return .docx }
        return lists("xl/workbook.xml") || lists("ppt/presentation.xml") ? .unsupported : nil
    }
}
