internal import CMocraHTML

/// Expands the entities that an XML document declares in its internal subset (XML 1.0, section 4.4).
///
/// External entities are never loaded: references to them stay in the text.
struct XMLEntities {
    private static let declaration = TextPattern(
        literal: #"(?s)<!--.*?(?:-->|\z)|<!ENTITY\s++([^\s%]++)\s++(?|"([^"]*+)"|'([^']*+)')?"#)
    private static let depthMax = 16
    private static let nameBytesMax = 128

    /// The replacement text of each declared entity, by name. It is nil for an external entity.
    private var values: [ArraySlice<UInt8>: [UInt8]?] = [:]
    /// What expansion may still add to the document.
    private var bytesLeft: Int
    private var isOverLimit = false
    private(set) var text: [UInt8] = []
    /// False if a declared entity was left unexpanded.
    private(set) var isComplete = true

    /// Nil for a document that declares no entity.
    init?(expanding source: UnsafeBufferPointer<UInt8>) {
        let root = unsafe Int(mocra_html_xml_root(source.baseAddress, source.count).start)
        let prolog = unsafe Array(source[..<root])
        guard prolog.contains(UInt8(ascii: "[")) else { return nil }
        bytesLeft = 1 << 20 + 4 * source.count
        for match in TextMatches(Self.declaration, in: [prolog], faults: ExtractionFaults()) {
            guard let name = match[1].map({ ArraySlice($0.utf8) }), values[name] == nil else { continue }
            values.updateValue(match[2].map(Self.replacement), forKey: name)
        }
        guard !values.isEmpty else { return nil }
        text = prolog
        append(unsafe Array(source[root...]), depth: 0)
        if isOverLimit { (text, isComplete) = (unsafe Array(source), false) }
    }

    /// Escapes the quotes in a value without markup, so that they cannot end an attribute that refers to it.
    private static func replacement(_ value: String) -> [UInt8] {
        if value.contains("<") { return Array(value.utf8) }
        return Array(value.replacing("\"", with: "&#34;").replacing("'", with: "&#39;").utf8)
    }

    private mutating func append(_ source: [UInt8], depth: Int) {
        var rest = source[...]
        while let byte = rest.first, !isOverLimit {
            var end = rest.startIndex + 1
            if byte == UInt8(ascii: "<"), rest.starts(with: "<![CDATA[".utf8) {
                end = rest.indices.first { rest[$0...].starts(with: "]]>".utf8) } ?? rest.endIndex
            } else if byte == UInt8(ascii: "&"),
                let close = rest.prefix(Self.nameBytesMax).firstIndex(of: UInt8(ascii: ";")),
                let declared = values[rest[end..<close]]
            {
                if let value = declared {
                    bytesLeft -= value.count + 16
                    isOverLimit = bytesLeft < 0 || depth == Self.depthMax
                    append(value, depth: depth + 1)
                    rest = rest[(close + 1)...]
                    continue
                }
                isComplete = false
            }
            text += rest[..<end]
            rest = rest[end...]
        }
    }
}
