/// Finds elements in the XML that AWS services return, whose nested elements have no attributes or prefixes.
struct XMLText {
    private static let entities: [String: Unicode.Scalar] = [
        "amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'",
    ]

    private let bytes: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { self.bytes = bytes[...] }

    /// The text of the first element with this name.
    func text(_ name: String) -> String? { texts(name).first }

    /// The texts of all elements with this name. Complexity: O(n).
    func texts(_ name: String) -> [String] {
        let (opening, closing) = (Array("<\(name)>".utf8), Array("</\(name)>".utf8))
        var (found, rest) = ([String](), bytes)
        while let start = Self.index(of: opening, in: rest).map({ $0 + opening.count }),
            let end = Self.index(of: closing, in: rest[start...])
        {
            found.append(Self.decoded(rest[start..<end]))
            rest = rest[end...]
        }
        return found
    }

    static func escaped(_ text: String) -> String {
        text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
    }

    private static func index(of tag: [UInt8], in bytes: ArraySlice<UInt8>) -> Int? {
        bytes.indices.first { bytes[$0] == tag[0] && bytes[$0...].starts(with: tag) }
    }

    private static func decoded(_ text: ArraySlice<UInt8>) -> String {
        var (result, rest) = ([UInt8](), text)
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "&"), let end = rest.prefix(10).firstIndex(of: UInt8(ascii: ";")),
                let scalar = entity(String(decoding: rest[..<end], as: UTF8.self))
            else {
                result.append(byte)
                continue
            }
            result += scalar.utf8
            rest = rest[(end + 1)...]
        }
        return String(decoding: result, as: UTF8.self)
    }

    private static func entity(_ name: String) -> Unicode.Scalar? {
        guard name.hasPrefix("#") else { return entities[name] }
        let number = name.hasPrefix("#x") ? UInt32(name.dropFirst(2), radix: 16) : UInt32(name.dropFirst())
        return number.flatMap { Unicode.Scalar($0) }
    }
}
