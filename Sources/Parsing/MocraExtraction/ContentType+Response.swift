internal import CMocraHTML
package import MocraFastPath

/// Decides the type of a response.
///
/// Source: Fetch Standard, "extract a MIME type"; MIME Sniffing Standard, section 7.
extension ContentType {
    /// The one value that counts among a response's Content-Type fields. Nil if there is none.
    package static func field(in headers: [HeaderField]) -> String? {
        let values: [String] = headers.filter { $0.isNamed("content-type") }.map(\.value)
        return values.isEmpty ? nil : field(among: values.joined(separator: ", "))
    }

    /// The last valid type in a list with commas. It keeps the charset of an equal type just before it.
    ///
    /// Unlike in a browser, HTML stays HTML if it comes first. So does a first value that says the same.
    package static func field(among list: String) -> String {
        guard list.utf8.contains(UInt8(ascii: ",")) else { return list }
        var (chosen, last): (String, ContentType?) = (list, nil)
        let values: [String] = Self.values(in: list)
        for value in values {
            guard let type = parse(value), type.essence != "*/*" else { continue }
            if type.essence != last?.essence { last = type }
            chosen = value
            if type.charset == nil, let charset = last?.charset {
                chosen = "\(type.essence); charset=\(charset)"
            }
        }
        guard let first = parse(values[0]), let type = parse(chosen) else { return chosen }
        let isSame: Bool =
            first.essence == type.essence && first.charset?.lowercased() == type.charset?.lowercased()
        return isSame || first.isHTML && !type.isHTML ? values[0] : chosen
    }

    /// What a body is read as. As in a browser, the body does not overrule a known type, except that
    /// XHTML is a page under any XML type.
    package static func of(body: RawSpan, declaredAs declared: ContentType?) -> ContentType? {
        let isUnknown: Bool = declared?.isUnknown ?? true
        if isUnknown, sniffsAsHTML(body) {
            return ContentType(essence: "text/html", charset: declared?.charset)
        }
        guard isUnknown || declared?.isXML == true, hasHTMLRoot(body) else { return declared }
        return ContentType(essence: "application/xhtml+xml", charset: declared?.charset)
    }

    /// Whether `of(body:declaredAs:)` may return another type.
    package var dependsOnBody: Bool { !isHTML && (isUnknown || isXML) }

    private var isUnknown: Bool { ["unknown/unknown", "application/unknown", "*/*"].contains(essence) }

    private static func hasHTMLRoot(_ body: RawSpan) -> Bool {
        unsafe body.withUnsafeBytes { raw in
            let head: [UInt8] = unsafe Array(raw.prefix(XMLList.headBytes))
            let mark = CharacterEncoding.byteOrderMark(of: head.span)
            let text: [UInt8] =
                mark?.encoding.decode(head.span.extracting(droppingFirst: mark?.length ?? 0)) ?? head
            let root: mocra_html_range = unsafe mocra_html_xml_root(text, text.count)
            return text.span.extracting(Int(root.start)..<Int(root.end)).equals(ignoringCase: "html")
        }
    }

    /// Splits at the commas outside quoted strings.
    private static func values(in list: String) -> [String] {
        var values: [[UInt8]] = [[]]
        var (isQuoted, isEscaped): (Bool, Bool) = (false, false)
        for byte in list.utf8 {
            if byte == UInt8(ascii: ","), !isQuoted {
                values.append([])
                continue
            }
            if byte == UInt8(ascii: "\""), !isEscaped { isQuoted.toggle() }
            isEscaped = isQuoted && !isEscaped && byte == UInt8(ascii: "\\")
            values[values.count - 1].append(byte)
        }
        return values.map { String(String(decoding: $0, as: UTF8.self)[...].trimmed) }
    }
}
