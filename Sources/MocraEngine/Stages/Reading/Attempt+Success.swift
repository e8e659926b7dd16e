extension Attempt {
    /// Whether its commit shows that the run works: it has content, a saved file or a 304. A recrawl's
    /// confirmed removal does too, but no single attempt makes one.
    func isSuccess(in module: CompiledModule) -> Bool {
        // A module that makes an item of a failure means it as data.
        if !module.listsPages, !output.items.isEmpty { return true }
        guard notes[.standIn] == nil, !readsSitemaps(in: module) else { return false }
        // That an input is gone is its result.
        if record.isMissing { return module.has(.answersInputs) && next == nil }
        if case .redirect = decision { return false }
        return record.status == 304
            ? module.changes != nil : 200..<300 ~= record.status && record.error == nil
    }

    func readsSitemaps(in module: CompiledModule) -> Bool {
        guard page.nodeIndex != 0 else { return false }
        let type: ObjectIdentifier = module.nodes[page.nodeIndex].type
        return type == ObjectIdentifier(SiteRobots.self) || type == ObjectIdentifier(SiteSitemap.self)
            || type == ObjectIdentifier(DeclaredSitemap.self)
    }
}
