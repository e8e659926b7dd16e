// Parses the Retry-After header, which holds seconds or a date. The caller supplies the current time.

/// Reads Retry-After. Source: RFC 9110 §10.2.3 and §5.6.7.
package enum RetryAfter {
    /// Longer waits are clamped to this, so that a server cannot pause a crawl indefinitely.
    package static let waitMsMax = 3_600_000

    /// How long the field asks to wait, at most `waitMsMax`; nil when it is neither a number nor a date.
    package static func waitMs(_ field: String, now: WallClockInstant) -> Int? {
        let text = field.trimmingSpaces
        if !text.isEmpty, text.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }) {
            // A number that overflows is clamped like any other long wait.
            return min((Int(text) ?? .max).multipliedSaturating(by: 1_000), waitMsMax)
        }
        guard let date = HTTPDate.parse(text) else { return nil }
        return Int(min(max(0, date.milliseconds - now.milliseconds), Int64(waitMsMax)))
    }
}

/// Dates in HTTP fields. Source: RFC 9110 §5.6.7: a recipient accepts all three forms.
package enum HTTPDate {
    /// The moment that the text names, or nil. The cookie algorithm reads all three forms, but no zone, so
    /// the text must end in `GMT`, or as asctime's form does, in its year.
    package static func parse(_ text: Substring) -> WallClockInstant? {
        guard text.utf8.count <= 64, let last = text.split(separator: " ").last,
            last == "GMT" || last.utf8.count == 4 && last.utf8.allSatisfy({ 48...57 ~= $0 })
        else { return nil }
        return CookieDate.parse(String(text))
    }
}

extension String {
    /// Without spaces and tabs at its ends.
    fileprivate var trimmingSpaces: Substring {
        var text = self[...]
        while let first = text.first, first == " " || first == "\t" { text.removeFirst() }
        while let last = text.last, last == " " || last == "\t" { text.removeLast() }
        return text
    }
}

extension Int {
    /// The product, or the largest number when it does not fit.
    fileprivate func multipliedSaturating(by factor: Int) -> Int {
        let (product, overflows) = multipliedReportingOverflow(by: factor)
        return overflows ? .max : product
    }
}
