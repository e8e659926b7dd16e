// Parses robots.txt into normalised rules for one crawler (RFC 9309 §2.2). `RobotsRules` matches them.

/// Parses one file for one product token.
///
/// It collects two sets of rules: those of the groups that name the crawler, and those of `*`. Groups with
/// the same name are merged across the file (§2.2.1). If any group names the crawler, the first set applies.
package struct RobotsParser {
    /// §2.5 asks for at least 500 KiB.
    package static let bytesMax = 500 * 1024
    /// Longer delays are clamped to this, about eleven days, which is more than any crawl would wait.
    static let crawlDelaySecondsMax: Int64 = 1_000_000
    /// Limits on a file's sitemaps and on each URL's length. A site with more sitemaps uses an index, and the
    /// sitemap protocol limits URLs to 2,048 characters.
    static let sitemapsMax = 500
    static let sitemapBytesMax = 2_048

    private struct Collected {
        var isNamed = false
        var rules: [RobotsRules.Rule] = []
        var patterns: [UInt8] = []
        var crawlDelay: Duration?
        var usage: [UsageRules.Rule] = []
    }

    private enum Field { case userAgent, allow, disallow, crawlDelay, sitemap, contentUsage, contentSignal }

    /// In lower case.
    private let productToken: [UInt8]
    private let readsUsage: Bool
    /// The `Content-Signal` lines before the first group, which are taken to address everyone.
    private var ungroupedUsage: [UsageRules.Rule] = []
    private var hasGroup = false
    private var named = Collected()
    private var anyone = Collected()
    private var sitemaps: [String] = []
    private var seenSitemaps: Set<String> = []
    /// Whether the current group names the crawler, and whether it names `*`.
    private var addressesNamed = false
    private var addressesAnyone = false
    /// Whether the group has had a rule, so that the next user-agent line opens another.
    private var hasRules = false

    init(productToken: String, readsUsage: Bool = false) {
        self.readsUsage = readsUsage
        self.productToken = productToken.utf8.prefix { Self.isTokenByte($0) }.map { Self.lowercased($0) }
    }

    /// The usage preferences for the crawler, after `parse`.
    var usageRules: [UsageRules.Rule] { ungroupedUsage + (named.isNamed ? named : anyone).usage }

    mutating func parse(_ bytes: Span<UInt8>) -> RobotsRules {
        if let text = Self.transcodedFromUTF16(bytes) {
            readLines(text.span, isCut: bytes.count > Self.bytesMax)
        } else {
            let hasMark = bytes.count >= 3 && bytes[0] == 0xEF && bytes[1] == 0xBB && bytes[2] == 0xBF
            let isCut = bytes.count > Self.bytesMax
            readLines(bytes.extracting((hasMark ? 3 : 0)..<min(bytes.count, Self.bytesMax)), isCut: isCut)
        }
        var chosen = named.isNamed ? named : anyone
        chosen.rules.sort { left, right in
            left.specificity == right.specificity
                ? left.isAllowed && !right.isAllowed : left.specificity > right.specificity
        }
        var rules = RobotsRules(
            rules: chosen.rules, patterns: chosen.patterns, crawlDelay: chosen.crawlDelay, sitemaps: sitemaps)
        rules.isTruncated = bytes.count > Self.bytesMax
        return rules
    }

    /// Converts a file with a UTF-16 byte order mark to UTF-8; nil for any other. RFC 9309 §2.2 allows only
    /// UTF-8. Google's parser finds no rules in such a file, while Common Crawl's decodes it. This one
    /// decodes it too, because the author's intent is clear.
    private static func transcodedFromUTF16(_ bytes: Span<UInt8>) -> [UInt8]? {
        guard bytes.count >= 2 else { return nil }
        let isLittleEndian = bytes[0] == 0xFF && bytes[1] == 0xFE
        guard isLittleEndian || (bytes[0] == 0xFE && bytes[1] == 0xFF) else { return nil }
        var units: [UInt16] = []
        let end = min(bytes.count, bytesMax)
        units.reserveCapacity(end / 2)
        var index = 2
        while index + 1 < end {
            let first = UInt16(bytes[index])
            let second = UInt16(bytes[index + 1])
            units.append(isLittleEndian ? second << 8 | first : first << 8 | second)
            index += 2
        }
        return Array(String(decoding: units, as: UTF16.self).utf8)
    }

    // MARK: Lines

    /// CR, LF and CRLF each end a line. The empty line between CR and LF is ignored.
    private mutating func readLines(_ text: Span<UInt8>, isCut: Bool) {
        var start = 0
        for index in text.indices where text[index] == 0x0A || text[index] == 0x0D {
            readLine(text.extracting(start..<index))
            start = index + 1
        }
        // Drop a truncated last line, which could widen a rule: `Disallow: /x` would become `Disallow: /`.
        if !isCut { readLine(text.extracting(start..<text.count)) }
    }

    private mutating func readLine(_ line: Span<UInt8>) {
        var end = 0
        while end < line.count, line[end] != UInt8(ascii: "#") { end += 1 }
        let range = Self.trimmed(line, 0..<end)
        guard !range.isEmpty else { return }
        var colon = range.lowerBound
        while colon < range.upperBound, line[colon] != UInt8(ascii: ":") { colon += 1 }
        if colon < range.upperBound,
            let field = field(line, Self.trimmed(line, range.lowerBound..<colon))
        {
            read(field, line.extracting(Self.trimmed(line, (colon + 1)..<range.upperBound)))
        } else {
            readWithoutColon(line, range)
        }
    }

    /// Accepts `Disallow /path` and `User-agent name`, whose intent is clear despite the missing colon.
    private mutating func readWithoutColon(_ line: Span<UInt8>, _ range: Range<Int>) {
        var space = range.lowerBound
        while space < range.upperBound, !Self.isBlank(line[space]) { space += 1 }
        guard let field = field(line, range.lowerBound..<space) else { return }
        let value = line.extracting(Self.trimmed(line, space..<range.upperBound))
        for index in value.indices where Self.isBlank(value[index]) { return }
        guard !value.isEmpty else { return }
        switch field {
        case .userAgent:
            read(field, value)
        case .allow, .disallow:
            if value[0] == UInt8(ascii: "/") || value[0] == UInt8(ascii: "*") { read(field, value) }
        case .crawlDelay, .sitemap, .contentUsage, .contentSignal:
            break
        }
    }

    private mutating func read(_ field: Field, _ value: Span<UInt8>) {
        switch field {
        case .userAgent:
            hasGroup = true
            if hasRules {
                addressesNamed = false
                addressesAnyone = false
                hasRules = false
            }
            if isProductToken(value) {
                addressesNamed = true
                named.isNamed = true
            } else if Self.isAnyone(value) {
                addressesAnyone = true
            }
        case .allow, .disallow:
            hasRules = true
            if addressesNamed { Self.add(value, isAllowed: field == .allow, to: &named) }
            if addressesAnyone { Self.add(value, isAllowed: field == .allow, to: &anyone) }
        case .crawlDelay:
            // Crawl-delay is not in the RFC. It does not end the list of user agents, nor apply to later
            // ones.
            guard let delay = Self.delay(value) else { return }
            if addressesNamed { named.crawlDelay = max(named.crawlDelay ?? .zero, delay) }
            if addressesAnyone { anyone.crawlDelay = max(anyone.crawlDelay ?? .zero, delay) }
        case .contentUsage, .contentSignal:
            hasRules = true
            guard readsUsage else { return }
            let line = unsafe value.withUnsafeBufferPointer { unsafe Array($0) }
            let rule = UsageRules.Rule(field == .contentUsage ? .contentUsage : .contentSignal, line: line)
            if addressesNamed { named.usage.append(rule) }
            if addressesAnyone { anyone.usage.append(rule) }
            if !hasGroup, field == .contentSignal { ungroupedUsage.append(rule) }
        case .sitemap:
            guard !value.isEmpty, value.count <= Self.sitemapBytesMax, sitemaps.count < Self.sitemapsMax
            else { return }
            let text = unsafe value.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
            if seenSitemaps.insert(text).inserted { sitemaps.append(text) }
        }
    }

    // MARK: Values

    /// An empty path is no rule (§2.2.2), and one that starts with neither `/` nor `*` can match nothing.
    private static func add(_ value: Span<UInt8>, isAllowed: Bool, to collected: inout Collected) {
        guard !value.isEmpty, value[0] == UInt8(ascii: "/") || value[0] == UInt8(ascii: "*") else { return }
        let isAnchored = value[value.count - 1] == UInt8(ascii: "$")
        let pattern = isAnchored ? value.extracting(0..<(value.count - 1)) : value
        let start = collected.patterns.count
        RobotsPath.appendNormalForm(of: pattern, isPattern: true, to: &collected.patterns)
        collected.rules.append(
            RobotsRules.Rule(
                start: UInt32(start), end: UInt32(collected.patterns.count), isAllowed: isAllowed,
                isAnchored: isAnchored))
    }

    /// Whether the value starts with the product token as a whole word, in any case (§2.2.1).
    ///
    /// A version or words after it (`name/1.0`) do not matter; `name-images` is another crawler.
    private func isProductToken(_ value: Span<UInt8>) -> Bool {
        guard !productToken.isEmpty, value.count >= productToken.count else { return false }
        for index in productToken.indices where Self.lowercased(value[index]) != productToken[index] {
            return false
        }
        return value.count == productToken.count || !Self.isTokenByte(value[productToken.count])
    }

    private static func isAnyone(_ value: Span<UInt8>) -> Bool {
        !value.isEmpty && value[0] == UInt8(ascii: "*") && (value.count == 1 || isBlank(value[1]))
    }

    /// Seconds with an optional fraction; nil for anything else, a sign included.
    private static func delay(_ value: Span<UInt8>) -> Duration? {
        var seconds: Int64 = 0
        var milliseconds: Int64 = 0
        var weight: Int64 = 100
        var digits = 0
        var isFraction = false
        for index in value.indices {
            let byte = value[index]
            if byte == UInt8(ascii: "."), !isFraction {
                isFraction = true
                continue
            }
            guard byte >= UInt8(ascii: "0"), byte <= UInt8(ascii: "9") else { return nil }
            let digit = Int64(byte - UInt8(ascii: "0"))
            digits += 1
            if isFraction {
                milliseconds += digit * weight
                weight /= 10
            } else {
                seconds = min(seconds * 10 + digit, crawlDelaySecondsMax)
            }
        }
        return digits == 0 ? nil : .milliseconds(seconds * 1000 + milliseconds)
    }

    /// The field's name in any case; common misspellings of `User-agent` and `Disallow` count too.
    private func field(_ line: Span<UInt8>, _ range: Range<Int>) -> Field? {
        guard range.count >= 5, range.count <= 14 else { return nil }
        var name = ""
        for index in range { name.unicodeScalars.append(Unicode.Scalar(Self.lowercased(line[index]))) }
        return switch name {
        case "user-agent", "useragent", "user agent": .userAgent
        case "disallow", "dissallow", "dissalow", "disalow", "diasllow", "disallaw", "desallow": .disallow
        case "allow": .allow
        case "crawl-delay": .crawlDelay
        case "sitemap": .sitemap
        case "content-usage": .contentUsage
        case "content-signal": .contentSignal
        default: nil
        }
    }

    // MARK: Bytes

    private static func trimmed(_ line: Span<UInt8>, _ range: Range<Int>) -> Range<Int> {
        var start = range.lowerBound
        var end = range.upperBound
        while start < end, isBlank(line[start]) { start += 1 }
        while end > start, isBlank(line[end - 1]) { end -= 1 }
        return start..<end
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z") ? byte | 0x20 : byte
    }

    /// The characters of a product token: those of §2.2.1, plus digits and dots, which real names contain.
    private static func isTokenByte(_ byte: UInt8) -> Bool {
        switch lowercased(byte) {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"),
            UInt8(ascii: "_"), UInt8(ascii: "."):
            true
        default:
            false
        }
    }
}
