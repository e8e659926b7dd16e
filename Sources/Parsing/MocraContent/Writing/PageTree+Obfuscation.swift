// Cloudflare replaces what looks like an e-mail address with a placeholder, which its script decodes. The
// attribute `data-cfemail` has the text in hexadecimal, each byte XORed with a key that comes first.
internal import CMocraHTML

extension PageTree {
    /// Whether an element is such a placeholder, with a well-formed attribute.
    func isObfuscated(_ node: Node) -> Bool {
        let digits = attribute(.dataCfemail, of: node)
        return self[node].hasOneChild && self[self[node].firstChild].isText && digits.count >= 4
            && digits.count % 2 == 0
            && digits.firstIndex { !$0.lowercased.isOne(of: "0123456789abcdef") } == nil
    }

    @_lifetime(copy self)
    func text(obfuscatedBy node: Node) -> Bytes {
        let digits = attribute(.dataCfemail, of: node)
        func value(at index: Int) -> UInt8 { (digits[index] & 15) + (digits[index].isDigit ? 0 : 9) }
        func byte(at index: Int) -> UInt8 { value(at: 2 * index) << 4 | value(at: 2 * index + 1) }
        return bytes(count: digits.count / 2 - 1) { byte(at: $0 + 1) ^ byte(at: 0) }
    }
}
