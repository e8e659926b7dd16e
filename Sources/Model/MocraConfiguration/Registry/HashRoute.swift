package import MocraFastPath

extension WebURL {
    /// The fragment, if it names a view of an application, such as `/orders` or `!/orders?page=2`.
    ///
    /// It has no anchor that follows a second `#`. It is nil for `#/` and `#!`, which are the page itself.
    package var route: Substring? {
        guard let fragment, fragment.hasPrefix("/") || fragment.hasPrefix("!") else { return nil }
        let route = fragment.prefix { $0 != "#" }
        return route.allSatisfy { $0 == "/" || $0 == "!" } ? nil : route
    }

    /// The URL with this route as its fragment. It is unchanged for nil, or if it would become too long.
    package func withRoute(_ route: Substring?) -> WebURL {
        guard let route else { return self }
        return (try? WebURL("\(href.prefix { $0 != "#" })#\(route)")) ?? self
    }

    /// The canonical URL of a rendered page: it keeps a route, and drops any other fragment.
    package var canonicalView: WebURL { withoutCredentials.canonicalized().withRoute(route) }
}
