package import MocraHTTP

private let rules: Set<Substring> = Set(suffixRules.utf8.split { $0 <= 0x20 }.map { Substring($0) })

extension WebURL {
    /// As the fast path's `registrableDomain`, but from the list that is compiled in.
    ///
    /// Source: the algorithm at https://publicsuffix.org/list/. As in libpsl, a wildcard's parent is a public
    /// suffix too.
    package var registrableDomain: Substring? {
        guard var name = domainName else { return nil }
        // The name with one more label. The longest matching rule wins, so the search starts at the left.
        var longer: Substring?
        while let dot = name.firstIndex(of: ".") {
            let parent: Substring = name[name.index(after: dot)...]
            if rules.contains("!" + name) { return name }
            if rules.contains(name) || rules.contains("*." + name) || rules.contains("*." + parent) { break }
            longer = name
            name = parent
        }
        return longer
    }
}
