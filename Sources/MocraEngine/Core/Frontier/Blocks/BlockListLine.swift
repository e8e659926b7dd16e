import MocraFastPath

/// One line of a block list: a domain, a hosts entry, or a rule in AdGuard's or dnsmasq's syntax.
enum BlockListLine {
    typealias Bytes = ArraySlice<UInt8>

    /// The names that it blocks, which are not validated yet. A comment has none.
    case domains([Bytes])
    /// A rule that does something other than block whole domains.
    case otherRule
    case malformed

    /// What separates the domains of an element-hiding or scripting rule from its body.
    private static let cosmeticMarks: [String] = ["#", "?#", "$#", "%#", "$?#"].flatMap {
        ["#" + $0, "#@" + $0]
    }
    /// AdGuard's modifiers that put no condition on a block.
    private static let unconditional: Set<String> = ["important", "all"]

    init(_ line: Bytes) {
        let text = line.drop(while: Self.isSpace)
        let entry = text.prefix { $0 != UInt8(ascii: "#") }
        let words = entry.split(whereSeparator: Self.isSpace)
        guard let first = words.first, !Self.isComment(text) else {
            self = .domains([])
            return
        }
        let rest = text[first.endIndex...]
        if rest.first == UInt8(ascii: "#"), Self.isCosmetic(rest) {
            self = .otherRule
        } else if first.contains(where: Self.isRuleSyntax) {
            let rule =
                Self.dnsmasq(first, isFollowedByHash: rest.first == UInt8(ascii: "#")) ?? Self.adGuard(first)
            if case .domains = rule, words.count > 1 { self = .malformed } else { self = rule }
        } else if words.count == 1 {
            self = .domains(words)
        } else {
            let address = Self.string(first.prefix { $0 != UInt8(ascii: "%") })
            let isAddress = address == "0" || address == "0.0.0.0" || InternetAddress(address) != nil
            // A hosts file also has names such as localhost, which are not meant as blocks.
            self = isAddress ? .domains(words.dropFirst().filter { $0.contains(0x2E) }) : .malformed
        }
    }

    /// `address=/example.org/0.0.0.0`, or `local=` or `server=` without an upstream. Nil for other lines.
    private static func dnsmasq(_ rule: Bytes, isFollowedByHash: Bool) -> BlockListLine? {
        let isAddress = rule.starts(with: "address=".utf8)
        guard isAddress || rule.starts(with: "server=".utf8) || rule.starts(with: "local=".utf8) else {
            return nil
        }
        let parts = rule.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        guard parts.count > 2, parts[0].last == UInt8(ascii: "=") else { return .malformed }
        let target = string(parts[parts.count - 1])
        // `#` is the null address, but as a server it means the usual upstream.
        let blocks =
            isAddress
            ? ["", "0.0.0.0", "::", "127.0.0.1", "::1"].contains(target) : target.isEmpty && !isFollowedByHash
        guard blocks else { return isAddress && InternetAddress(target) == nil ? .malformed : .otherRule }
        let names = Array(parts.dropFirst().dropLast())
        return names.contains { $0.contains(UInt8(ascii: "*")) } ? .otherRule : .domains(names)
    }

    /// `||example.org^`. Without the `^`, a rule also matches longer names.
    private static func adGuard(_ rule: Bytes) -> BlockListLine {
        guard rule.starts(with: "||".utf8) else {
            // A bare URL is more likely a mistaken entry than a filter.
            let isFilter =
                ["@@", "|", "/", "://"].contains { rule.starts(with: $0.utf8) }
                || rule.contains(UInt8(ascii: "^")) || rule.contains(UInt8(ascii: "$"))
            return isFilter ? .otherRule : .malformed
        }
        let pattern = rule.dropFirst(2).prefix { $0 != UInt8(ascii: "$") }
        let modifiers = rule[pattern.endIndex...].dropFirst().split(separator: UInt8(ascii: ","))
        let name = pattern.prefix { !"^/*:?|".utf8.contains($0) }
        guard !pattern.isEmpty else { return .malformed }
        let isWhole = ["^", "^|"].contains(string(pattern[name.endIndex...]))
        return isWhole && modifiers.allSatisfy { unconditional.contains(string($0)) }
            ? .domains([name]) : .otherRule
    }

    private static func isComment(_ text: Bytes) -> Bool {
        guard text.first == UInt8(ascii: "[") else { return text.first == UInt8(ascii: "!") }
        return ["[adblock", "[adguard"].contains(string(text.prefix(8)).lowercased())
    }

    /// With a space after it, a mark starts a comment.
    private static func isCosmetic(_ rest: Bytes) -> Bool {
        cosmeticMarks.contains { mark in
            rest.starts(with: mark.utf8)
                && rest.dropFirst(mark.utf8.count).first { $0 != UInt8(ascii: "#") }.map(isSpace) == false
        }
    }

    private static func isRuleSyntax(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "|", "/", "^", "$", "@": true
        default: false
        }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    private static func string(_ bytes: Bytes) -> String { String(decoding: bytes, as: UTF8.self) }
}
