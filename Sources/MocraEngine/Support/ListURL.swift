import MocraFastPath

/// Recognises the pages of one list by their URLs.
enum ListURL {
    private static let pagingNames: Set<String> = [
        "p", "pg", "pn", "offset", "start", "from", "skip", "first", "cursor", "after", "seite",
    ]

    /// Whether a parameter, as written, usually selects a page.
    static func isPaging(_ name: Substring) -> Bool {
        let name = name.lowercased()
        return name.contains("pag") || pagingNames.contains(name)
    }

    /// Whether `url` has a page number or an offset, and differs from `other` in nothing else.
    static func isPage(_ url: WebURL, ofListAt other: WebURL) -> Bool {
        guard url.host == other.host else { return false }
        let (own, list) = (parts(of: url), parts(of: other))
        return own.isNumbered && own.path == list.path && own.parameters == list.parameters
    }

    private static func parts(of url: WebURL) -> (
        path: [Substring], parameters: Set<String>, isNumbered: Bool
    ) {
        var path = url.path.split(separator: "/")
        let all = url.queryParameters
        let others = all.filter { !isPaging($0.name) }
        var isNumbered = others.count < all.count
        if path.count >= 2, Int(path[path.count - 1]) != nil, isPaging(path[path.count - 2]) {
            path.removeLast(2)
            isNumbered = true
        }
        return (path, Set(others.map { "\($0.name)=\($0.value)" }), isNumbered)
    }
}
