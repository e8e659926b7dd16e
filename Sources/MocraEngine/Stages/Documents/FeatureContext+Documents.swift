extension FeatureContext {
    /// Whether a module is a site crawl under `frontier.documents`.
    func wantsDocuments(module: Int) -> Bool {
        plan.configuration.frontier.wantsDocuments && modules[module].has(.followsPageLinks)
    }

    /// Whether a module is a site crawl that writes no item for a copy of a canonical page.
    func dropsCopies(module: Int) -> Bool {
        wantsDocuments(module: module)
            || modules[module].has(.followsPageLinks) && modules[module].taskRules.notes[.duplicates] != nil
    }
}
