package import MocraFastPath

/// Recognises the pages of one list by their URLs.
package enum ListURL {
    private static let pagingNames: Set<String> = [
        "p", "pg", "pn", "offset", "start", "from", "skip", "first", "cursor", "after", "seite",
    ]
    private static let positionNames: Set<String> = [
        "row", "rownum", "rowindex", "index", "idx", "pos", "position", "hit", "rec", "recnum", "nr", "n",
    ]
    private static let termNames: Set<String> = ["q", "s", "query", "search", "term", "keyword", "keywords"]
    private static let resultWords: [String] = ["result", "search", "list", "export", "hits", "treffer"]

    /// Whether a parameter, as written, usually selects a page.
    static func isPaging(_ name: Substring) -> Bool {
        let name = name.lowercased()
        return name.contains("pag") || pagingNames.contains(name)
    }

    /// Whether `url` has a page number or an offset, and differs from `other` in nothing else.
    package static func isPage(_ url: WebURL, ofListAt other: WebURL) -> Bool {
        guard url.host == other.host else { return false }
        let (own, list) = (parts(of: url), parts(of: other))
        return own.isNumbered && own.path == list.path && own.parameters == list.parameters
    }

    /// As `isPage`, but also if other parameters differ, or the number is the last part of a result's path.
    package static func mayContinue(_ page: WebURL, with url: WebURL, isOnAnyPath: Bool) -> Bool {
        guard url.host == page.host else { return false }
        let (own, list) = (parts(of: url), parts(of: page))
        if own.isNumbered { return isOnAnyPath || own.path == list.path }
        guard namesResult(url), own.path.last.flatMap({ Int($0) }) != nil else { return false }
        return list.path.starts(with: own.path.dropLast()) && list.path.count <= own.path.count
    }

    /// Whether a URL addresses a row by nothing but its position in some list.
    package static func isPosition(_ url: WebURL) -> Bool {
        let parameters = url.queryParameters.filter { !isPaging($0.name) }
        return parameters.count == 1 && positionNames.contains(parameters[0].name.lowercased())
            && Int(parameters[0].value) != nil
    }

    package static func namesResult(_ url: WebURL) -> Bool {
        let path = url.path.lowercased()
        return resultWords.contains(where: path.contains)
    }

    /// Whether a URL may be a search, and has no page number that the next request could count up.
    ///
    /// One with an id usually names a record, and so must also look like a search.
    package static func opensSearch(_ url: WebURL) -> Bool {
        guard !parts(of: url).isNumbered else { return false }
        let hasID = url.queryParameters.contains { $0.name.lowercased().hasSuffix("id") }
        return !hasID || url.path.lowercased().contains("search")
            || url.queryParameters.contains { termNames.contains($0.name.lowercased()) }
    }

    /// Whether `target` lacks a value of the query of `source` or, without a query, its last path segment.
    package static func dropsTerm(of source: WebURL, in target: WebURL, body: [UInt8] = []) -> Bool {
        let values = source.queryParameters.filter { !isPaging($0.name) }.map(\.value)
        let terms = source.query == nil ? Array(source.path.split(separator: "/").suffix(1)) : values
        let text = "\(target.requestTarget)&\(String(decoding: body, as: UTF8.self))"
        let kept = Set(text.split { "/?&=".contains($0) }.map(\.formDecoded))
        // A short value such as "1" may occur anywhere by chance, and any value in the search's own path.
        let rest = text.trimmingPrefix(source.query == nil ? "" : source.path)
        return terms.contains { term in
            !term.isEmpty && !kept.contains(term.formDecoded) && !(term.count >= 3 && rest.contains(term))
        }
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
