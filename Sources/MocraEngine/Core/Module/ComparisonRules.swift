import MocraFastPath

/// What a recrawl leaves out when it compares two versions of a page or an item.
package struct ComparisonRules: Sendable, Equatable {
    private static let month: String = "(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\\.?"
    private static let time: String =
        #"\d{1,2}:\d\d(?::\d\d(?:\.\d+)?)?(?: ?(?:(?:[ap]m|z|utc|gmt)\b|[+-]\d\d:?\d\d))*"#
    private static let day: String =
        #"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?(?:\d{4}-\d\d-\d\d|\d{1,2}[./]\d{1,2}[./]\d{2,4}|"#
        + #"\d{1,2} \#(month),? \d{4}|\#(month) \d{1,2},? (?:\#(time) )?\d{4})"#
    /// A phrase such as "Generated on 2026-01-05 10:00", or a JSON member that says the same.
    private static let buildDates = TextPattern(
        literal: #"(?i)\b(?:generated|rendered|last (?:built|updated|modified)|built on|build (?:date|time))"#
            + #":? (?:(?:on|at|in):? )?"#
            + #"(?:\#(day)(?:(?:T|,? (?:at )?)\#(time))?|\#(time)|[\d.]+ ?(?:ms|seconds|secs?)\b)"#
            + #"|"(?:generated_?(?:at|on)|built_?at|(?:last_?)?build_?(?:date|time))":(?:"[^"]*"|[\d.]+)"#)
    /// A time that is given by its distance from now. Years before a full stop or comma are usually prose.
    static let ages = TextPattern(
        literal: #"(?i)\b(?:(?:about|over|almost|less than) )?(?:(?:\d{1,3}|an?|one|a few) ?"#
            + #"(?:(?:second|sec|minute|min|hour|hr|day|week|wk|month|mo|yr|moment)s?\.?|[smhdwy]"#
            + #"|years?(?! ago[.,]))(?:,| and)? ){1,3}ago\b|\b(?:just now|yesterday)\b(?![.,])"#
            + #"|\b(?:vor|il y a|hace) (?:\d{1,3}|eine[mr]|une?|una) (?:sekunde|seconde|segundo|minut[eo]"#
            + #"|stunde|heure|hora|tag|jour|día|woche|semaine|semana|monat|mois|mes|jahr|an|año)"#
            + #"(?:e?[ns])?\b"#)
    /// What shows that the text of a `time` element is a date or a time of day, and no age.
    private static let dateParts = TextPattern(literal: #"\d{4}|\d:\d\d"#)
    /// A longer block is prose, whose ages were written by its author.
    private static let labelBytesMax: Int = 120
    /// URL parameters whose names say that they authorize or track a request, and Cloudflare's encrypted
    /// mail addresses.
    private static let namedTokens = TextPattern(
        literal: #"(?i)(?:[?&](?:amp;)?|;(?=jsessionid))"#
            + #"(?:[\w-]*(?:token|nonce|signature)|_?csrf|sig|hmac|exp|expires|policy"#
            + #"|key-pair-id|(?:php|j)?sess(?:ion)?_?id|x-(?:amz|goog)-[\w-]+|utm_\w+|fbclid|gclid|_|cb"#
            + #"|cache_?bust\w*)=[^&#\s"'<>),;|]*|/cdn-cgi/l/email-protection\K#\w+"#)
    /// In a link: a fragment that is no route, a parameter with a long random value, a hash and a timestamp.
    private static let randomParts = TextPattern(
        literal: #"#(?![/!]).*|[?&][\w-]+=(?=(?:[A-Za-z_-]*\d+[A-Za-z]){3})[\w%+/=-]{20,}"#
            + #"|(?<![A-Za-z0-9])(?:(?=[a-f]*\d)(?=\d*[a-f])[0-9a-f]{8,}|1\d{9}(?:\d{3})?"#
            + #"|(?=(?:[A-Za-z]*\d+[A-Za-z]){2})[A-Za-z0-9]{16,})(?![A-Za-z0-9])"#)

    /// The elements of a page that do not count.
    package var selectors: [HTMLSelector] = []
    /// The text that does not count, in a page or in an item's fields.
    package var patterns: [TextPattern] = []

    package init() {}

    package static func == (left: ComparisonRules, right: ComparisonRules) -> Bool {
        left.selectors.map(\.description) == right.selectors.map(\.description)
            && left.patterns.map(\.description) == right.patterns.map(\.description)
    }

    /// The part of a page's text that counts.
    package func comparable(text: [UInt8]) -> [UInt8] {
        Self.buildDates.removingMatches(from: comparable(fields: text))
    }

    /// A page's text without ages such as "21 seconds ago" in its bylines and labels. The age in a `time`
    /// element, in any language, gives way to its `datetime`. Nil if it has no age.
    package static func removingAges(from page: VisibleText) -> [UInt8]? {
        var times = page.times.filter(isAge)[...]
        guard !times.isEmpty || ages.firstMatch(in: page.text) != nil else { return nil }
        return page.blocks.flatMap { block -> [UInt8] in
            var (text, start): ([UInt8], Int) = ([], block.text.startIndex)
            while let time = times.first, time.range.lowerBound < block.text.endIndex {
                times.removeFirst()
                guard time.range.lowerBound >= start, time.range.upperBound <= block.text.endIndex else {
                    continue
                }
                text += block.text[start..<time.range.lowerBound]
                if block.text[time.range.lowerBound] == UInt8(ascii: " ") { text.append(UInt8(ascii: " ")) }
                text += time.value.utf8
                start = time.range.upperBound
            }
            return removing(ages, from: text + block.text[start...], in: block)
        }
    }

    static func removing(_ pattern: TextPattern, from bytes: [UInt8], in block: VisibleText.Block) -> [UInt8]
    {
        let text = Array(String(decoding: bytes, as: UTF8.self).utf8)
        return block.text.count > labelBytesMax || block.hasCode ? text : pattern.removingMatches(from: text)
    }

    static func isAge(_ time: VisibleText.Time) -> Bool { dateParts.firstMatch(in: time.text) == nil }

    /// The part of a list of links that counts. Targets are not visible, so random-looking parts are dropped.
    package func comparable(references: String) -> [UInt8] {
        Self.randomParts.removingMatches(from: comparable(fields: Array(references.utf8)))
    }

    /// A hash of an item that does not depend on the order of members at any depth.
    ///
    /// - Parameter ignored: The names of members that do not count.
    package func digest(ofItem line: [UInt8], ignoring ignored: Set<String>) -> UInt64 {
        let root = (try? JSONDocument(line.span, faults: ExtractionFaults()))?.root
        let text = comparable(fields: root.map { SortedJSON.text(of: $0, ignoring: ignored) } ?? line)
        return URLFingerprint(text.span).low
    }

    private func comparable(fields: [UInt8]) -> [UInt8] {
        Self.namedTokens.removingMatches(from: patterns.reduce(fields) { $1.removingMatches(from: $0) })
    }
}
