import MocraFastPath

/// The cookies that a download's responses have set, whether or not the crawl keeps cookies.
struct DownloadCookies: Sendable {
    private var jar: CookieJar = CookieJar()

    mutating func take(from headers: [HeaderField], of url: WebURL) {
        for field in headers where field.isNamed("set-cookie") {
            // A browser ignores an invalid cookie too.
            try? jar.set(field.value, from: url, at: .now())
        }
    }

    /// They replace the request's own cookies of the same name.
    mutating func add(to request: inout FetchRequest) {
        guard let field = jar.field(for: request.url, at: .now()) else { return }
        func pairs(_ field: String) -> [Substring] {
            field.split(separator: ";").map { $0.drop { $0 == " " } }
        }
        func name(_ pair: Substring) -> Substring { pair.prefix { $0 != "=" } }
        let names = Set(pairs(field).map(name))
        let own = pairs(CacheRules.value("cookie", request.headers) ?? "")
        let all = own.filter { !names.contains(name($0)) } + pairs(field)
        request.headers.removeAll { $0.isNamed("cookie") }
        request.headers.append(HeaderField("Cookie", all.joined(separator: "; ")))
    }
}
