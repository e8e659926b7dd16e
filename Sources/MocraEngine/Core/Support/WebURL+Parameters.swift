import MocraFastPath

extension WebURL {
    /// The parameters of the query, as written.
    package var queryParameters: [(name: Substring, value: Substring)] {
        queryPairs.map { pair in
            let name = pair.utf8.prefix { $0 != UInt8(ascii: "=") }
            return (Substring(name), Substring(pair.utf8[name.endIndex...].dropFirst()))
        }
    }

    /// Each `name=value` of the query, as written.
    package var queryPairs: [Substring] {
        query?.utf8.split(separator: UInt8(ascii: "&")).map(Substring.init) ?? []
    }

    /// The value of the first parameter with this name, as written. The name may be percent-encoded or not.
    package func parameter(_ name: String) -> Substring? {
        queryParameters.first { $0.name.formDecoded == name }?.value
    }
}

extension Substring {
    /// A name or value of a query or a form, decoded as UTF-8.
    package var formDecoded: String {
        let spaced = utf8.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
        return String(decoding: PercentEncoding.bytes(spaced), as: UTF8.self)
    }
}

extension String {
    /// Its runs of letters and digits.
    package var words: [Substring] {
        // ASCII needs neither grapheme breaking nor Unicode's tables.
        guard utf8.span.isWithin(0...0x7F) else { return split { !$0.isLetter && !$0.isNumber } }
        return self[...].utf8.split { !ASCII.isLetter($0) && !ASCII.isDigit($0) }.map(Substring.init)
    }
}
