import MocraFastPath

/// A parameter that holds the linking page's own URL, as in `/login?next=/topic/7`.
enum ReturnAddress {
    /// The URL's other parameters. Nil if it has no return address.
    ///
    /// A page that has a return address may pass it on, as a login form does to the sign-up form.
    static func otherPairs(of url: WebURL, from page: WebURL) -> [Substring]? {
        guard url.query != nil else { return nil }
        let pairs: [Substring] = url.queryPairs
        let targets: [String?] = url.queryParameters.map { target(in: $0.value) }
        guard targets.contains(where: { $0 != nil }) else { return nil }
        let own: [Substring] = [page.requestTarget, page.path] + page.queryParameters.map(\.value)
        let addresses: Set<String> = Set(own.compactMap(target))
        let others: [Substring] = zip(pairs, targets).filter { $1.map(addresses.contains) != true }.map(\.0)
        return others.count < pairs.count ? others : nil
    }

    /// Identifies the URLs that differ from this one only in their return addresses.
    static func key(of url: WebURL, from page: WebURL) -> UInt64? {
        otherPairs(of: url, from: page).map {
            "return \(url.path)?\($0.joined(separator: "&"))"[...].stableHash ^ url.hostHash
        }
    }

    /// A hash of references, one a line, without the parameters that may be return addresses.
    static func hash(without references: String) -> UInt64 {
        let parts: [Substring] = references.split { $0 == "\n" || $0 == "?" || $0 == "&" }
        return parts.filter { target(in: $0.drop { $0 != "=" }.dropFirst()) == nil }
            .joined(separator: "\n")[...].stableHash
    }

    /// The path and query in a value, however often they were encoded. Nil unless it is a URL.
    private static func target(in value: Substring) -> String? {
        guard value.hasPrefix("/") || value.hasPrefix("%") || value.hasPrefix("http") else { return nil }
        var text: String = value.formDecoded
        for _ in 0..<3 where text.utf8.contains(UInt8(ascii: "%")) { text = text[...].formDecoded }
        if text.hasPrefix("/") { return text }
        guard text.hasPrefix("http://") || text.hasPrefix("https://") else { return nil }
        return "/" + (text.split(separator: "/", maxSplits: 2).dropFirst(2).first ?? "")
    }
}
