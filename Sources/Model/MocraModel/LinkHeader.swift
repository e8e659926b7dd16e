public import MocraFastPath

/// Reads `Link` header fields. Source: RFC 8288, section 3.
package enum LinkHeader {
    /// The first target with this relation type, as written.
    package static func target(of relation: String, in field: String) -> String? {
        links(in: field).first { link in
            link.parameters["rel"]?.split(whereSeparator: \.isWhitespace).contains(relation[...]) ?? false
        }?.target
    }

    /// Parses a field into its links. If a parameter is repeated, its first value is used.
    static func links(in field: String) -> [(target: String, parameters: [String: String])] {
        var links: [(target: String, parameters: [String: String])] = []
        var rest = field.utf8[...]
        while let open = rest.firstIndex(of: UInt8(ascii: "<")),
            let close = rest[open...].firstIndex(of: UInt8(ascii: ">"))
        {
            let target = String(decoding: rest[open..<close].dropFirst(), as: UTF8.self)
            rest = rest[close...].dropFirst()
            let pairs = takeParameters(&rest).map { ($0.name, String($0.value[...].trimmed)) }
            links.append((target, Dictionary(pairs) { first, _ in first }))
        }
        return links
    }

    /// Reads up to the comma that ends a link. Names and values are in lower case.
    private static func takeParameters(_ rest: inout Substring.UTF8View) -> [(name: String, value: String)] {
        var parameters: [[UInt8]] = []
        var isQuoted = false
        while var byte = rest.popFirst() {
            if byte == UInt8(ascii: "\"") {
                isQuoted.toggle()
            } else if !isQuoted, byte == UInt8(ascii: ",") {
                break
            } else if !isQuoted, byte == UInt8(ascii: ";") {
                parameters.append([])
            } else if !parameters.isEmpty {
                if isQuoted, byte == UInt8(ascii: "\\") { byte = rest.popFirst() ?? byte }
                parameters[parameters.count - 1].append(ASCII.lowercased(byte))
            }
        }
        return parameters.map { bytes in
            let text = String(decoding: bytes, as: UTF8.self)
            let name = text.prefix { $0 != "=" }
            return (String(name.trimmed), String(text[name.endIndex...].dropFirst()))
        }
    }
}

extension Response {
    /// The target of a `Link` header with this relation type, such as `next`, given in lower case.
    public func headerLink(_ relation: String) -> WebURL? { writtenHeaderLink(relation)?.foldingSpelling }

    /// `headerLink` as the server wrote it.
    package func writtenHeaderLink(_ relation: String) -> WebURL? {
        guard header("link") != nil else { return nil }
        var target: String?
        forEachHeader { name, value in
            if target == nil, name.lowercased() == "link" {
                target = LinkHeader.target(of: relation, in: value)
            }
        }
        return target.flatMap { Redirects.target(of: $0, from: request.sentURL) }
    }
}
