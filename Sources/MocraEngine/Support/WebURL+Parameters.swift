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
        var bytes: [UInt8] = []
        var rest = utf8
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "%"), case let digits = rest.prefix(2), digits.count == 2,
                let decoded = UInt8(String(decoding: digits, as: UTF8.self), radix: 16)
            {
                bytes.append(decoded)
                rest = rest.dropFirst(2)
            } else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
            }
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
