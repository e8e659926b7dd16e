import MocraFastPath

extension WebURL {
    /// The parameters of the query, as written.
    var queryParameters: [(name: Substring, value: Substring)] {
        (query ?? "").split(separator: "&").map { pair in
            let name = pair.prefix { $0 != "=" }
            return (name, pair[name.endIndex...].dropFirst())
        }
    }

    /// The value of the first parameter with this name, as written. The name may be percent-encoded or not.
    func parameter(_ name: String) -> Substring? {
        queryParameters.first { $0.name.formDecoded == name }?.value
    }
}

extension Substring {
    /// A name or value of a query or a form, decoded as UTF-8.
    var formDecoded: String {
        let spaced = utf8.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: " ") : $0 }
        return String(decoding: PercentEncoding.bytes(spaced), as: UTF8.self)
    }
}
