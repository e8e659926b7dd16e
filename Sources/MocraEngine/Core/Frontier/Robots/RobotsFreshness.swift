/// Derives the cache lifetime of a robots.txt from its response headers (RFC 9309 §2.4, RFC 9111 §4.2.1).
enum RobotsFreshness {
    /// The remaining lifetime: 0 if the response must not be cached, and nil if its headers do not say.
    ///
    /// `max-age` overrides Expires. Invalid values are ignored, except that an invalid Expires means already
    /// expired (RFC 9111 §5.3).
    static func freshMs(
        cacheControl: String?, expires: String?, date: String?, age: String?, now: WallClockInstant
    ) -> Int? {
        var maxAge: Int?
        for directive in (cacheControl ?? "").utf8.split(separator: UInt8(ascii: ",")) {
            let text = String(Substring(directive)).lowercased().filter { $0 != " " && $0 != "\t" }
            if text == "no-store" || text == "no-cache" { return 0 }
            if text.hasPrefix("max-age=") { maxAge = maxAge ?? seconds(text.dropFirst(8)) }
        }
        if let maxAge {
            // Subtracts the time that it spent in other caches (RFC 9111 §4.2.3).
            return max(0, maxAge - (age.flatMap { seconds($0[...]) } ?? 0)) * 1_000
        }
        guard let expires else { return nil }
        guard let end = HTTPDate.parse(expires[...]) else { return 0 }
        let start = date.flatMap { HTTPDate.parse($0[...]) } ?? now
        return Int(clamping: max(0, end.milliseconds - start.milliseconds))
    }

    /// Parses a number of seconds, which may be quoted. It is capped at ten years.
    private static func seconds(_ text: Substring) -> Int? {
        let digits = text.filter { $0 != "\"" && $0 != " " }
        guard !digits.isEmpty, digits.utf8.allSatisfy({ ASCII.isDigit($0) }) else { return nil }
        return min(Int(digits) ?? .max, 315_360_000)
    }
}
