import Glibc
package import MocraFastPath

/// Removes the session ids that servers add to links for visitors without cookies.
///
/// A name such as `PHPSESSID` always holds a session id. A name such as `sid` may also identify content, so
/// it needs one value on several links, and that value must be in a cookie or on most of the page's links.
/// An id that is in the page's own URL stays: it is stable, and the site may require it.
package enum SessionIDs {
    private struct Match {
        var request: Int
        /// `name=value` in the URL's bytes.
        var range: Range<Int>
        var name: String
        var value: String
    }

    private static let certainNames: Set<String> = [
        "phpsessid", "jsessionid", "oscsid", "zenid", "cgisessid",
    ]
    private static let possibleNames: Set<String> = [
        "s", "sid", "sess", "sessid", "session", "sessionid", "session_id", "session-id", "force_sid",
    ]
    private static let valueBytesMin = 16
    private static let linksMin = 4

    /// The requests without their session ids, or nil if none has one. Allocates only for long parameters.
    ///
    /// - Parameter cookies: The values of the response's Set-Cookie headers.
    static func removal(from requests: [Request], on page: WebURL, cookies: () -> String) -> [Request]? {
        var matches: [Match] = []
        for index in requests.indices where hasParameters(requests[index].url) {
            find(in: requests[index].url, request: index, &matches)
        }
        matches.removeAll { page.href.contains($0.value) }
        guard !matches.isEmpty else { return nil }
        let cookies = cookies()
        let links = requests.count { $0.url.host == page.host }
        let names = Dictionary(grouping: matches, by: \.name).filter { name, uses in
            if isCertain(name) { return true }
            let first = uses[0]
            let target = requests[first.request].url.requestTarget
            let isOnMostLinks = uses.count >= linksMin && uses.count * 2 > links
            guard isOnMostLinks || cookies.contains(first.value) else { return false }
            return uses.allSatisfy { $0.value == first.value }
                && uses.contains { requests[$0.request].url.requestTarget != target }
        }
        var removal = requests
        for (index, found) in Dictionary(grouping: matches.filter { names[$0.name] != nil }, by: \.request) {
            guard requests[index].method == "GET", let url = removing(found, from: requests[index].url)
            else { continue }
            removal[index].writtenURL = requests[index].url
            removal[index].url = url
        }
        return removal.contains { $0.writtenURL != nil } ? removal : nil
    }

    /// Whether the URL has a parameter that `removal` would consider.
    package static func mayOccur(in url: WebURL) -> Bool {
        var matches: [Match] = []
        if hasParameters(url) { find(in: url, request: 0, &matches) }
        return !matches.isEmpty
    }

    private static func hasParameters(_ url: WebURL) -> Bool {
        unsafe url.href.withCString { unsafe strchr($0, Int32(UInt8(ascii: "="))) != nil }
    }

    private static func isCertain(_ name: String) -> Bool {
        certainNames.contains(name) || name.hasPrefix("aspsessionid")
    }

    private static func find(in url: WebURL, request: Int, _ matches: inout [Match]) {
        let href = url.href.utf8
        let bytes = href.span
        var (start, equals) = (0, 0)
        var isInQuery = false
        let first: Int = bytes.position(of: UInt8(ascii: ";"), or: UInt8(ascii: "?"))
        guard first < bytes.count, bytes.extracting(first: first).position(of: UInt8(ascii: "#")) == first
        else { return }
        for index in first...bytes.count {
            let byte = index < bytes.count ? bytes[index] : UInt8(ascii: "#")
            if byte == UInt8(ascii: "="), equals < start { equals = index }
            let opens = byte == UInt8(ascii: ";") || byte == UInt8(ascii: isInQuery ? "&" : "?")
            guard opens || byte == UInt8(ascii: "#") || byte == UInt8(ascii: "/") && !isInQuery else {
                continue
            }
            if start > 0, equals > start, index - equals > valueBytesMin {
                let name = text(bytes, start..<equals).lowercased()
                if isCertain(name) || possibleNames.contains(name) && isToken(bytes, equals + 1..<index) {
                    let value = text(bytes, equals + 1..<index)
                    matches.append(Match(request: request, range: start..<index, name: name, value: value))
                }
            }
            if byte == UInt8(ascii: "#") { return }
            if byte == UInt8(ascii: "?") { isInQuery = true }
            start = opens ? index + 1 : 0
        }
    }

    /// Letters and digits mixed. Hyphens count only among hexadecimal digits, which rules out slugs.
    private static func isToken(_ bytes: Span<UInt8>, _ range: Range<Int>) -> Bool {
        var digits = 0
        var letters = 0
        var hyphens = 0
        var isHex = true
        for index in range {
            if ASCII.isDigit(bytes[index]) { digits += 1 }
            if bytes[index] == UInt8(ascii: "-") { hyphens += 1 }
            guard ASCII.isLetter(bytes[index]) else { continue }
            letters += 1
            if ASCII.lowercased(bytes[index]) > UInt8(ascii: "f") { isHex = false }
        }
        return digits > 0 && letters > 0 && digits + letters + (isHex ? hyphens : 0) == range.count
    }

    private static func text(_ bytes: Span<UInt8>, _ range: Range<Int>) -> String {
        let part = bytes.extracting(range)
        return unsafe part.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }

    private static func removing(_ matches: [Match], from url: WebURL) -> WebURL? {
        var bytes = Array(url.href.utf8)
        for match in matches.reversed() {
            let (start, end) = (match.range.lowerBound, match.range.upperBound)
            let isFollowed = end < bytes.count && bytes[end] != UInt8(ascii: "#")
            let keepsQuestionMark = isFollowed && bytes[start - 1] == UInt8(ascii: "?")
            bytes.removeSubrange(keepsQuestionMark ? start..<end + 1 : start - 1..<end)
        }
        return try? WebURL(String(decoding: bytes, as: UTF8.self))
    }
}
