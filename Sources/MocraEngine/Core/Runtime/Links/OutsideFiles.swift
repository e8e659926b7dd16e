// The requests for which a site crawl that saves files leaves its scope: links that show a wanted file, and
// its own redirects to storage.

import MocraFastPath

extension CompiledModule {
    /// The rules of a site crawl that saves files from other hosts too. A link check reaches those anyway.
    package var outsideSaving: FileSaving? {
        guard isSiteCrawl, let rules = nodes[0].rules, rules.reach == .scope else { return nil }
        return rules.saving?.leavesScope == true ? rules.saving : nil
    }
}

extension FileSaving {
    /// Whether the request's URL, or the link that has redirected to it, shows a wanted file.
    package func isShown(by page: borrowing PendingRequest) -> Bool {
        guard takesLinkedFiles else { return false }
        return showsWantedFile(page.request.url) || page.redirectChain.first.map(showsWantedFile) == true
    }
}

extension LinkRules {
    /// Whether a URL in scope has redirected to one whose response alone can tell if it is a wanted file.
    package func isDownloadRedirect(_ page: borrowing PendingRequest, under saving: FileSaving) -> Bool {
        let url: WebURL = page.request.url
        guard let link = page.redirectChain.first, hasInScope(link, module: page.moduleIndex),
            saving.mayBeWantedFile(url, after: page.redirectChain)
        else { return false }
        // A URL such as `/out?to=example.org` is a link to that host, and no download of the site's.
        return !link.requestTarget.contains(url.host) && !GateURL.isSuggested(byRedirectOf: link, to: url)
    }

    /// Whether a request is beyond the scope only for the sake of a file.
    package func leavesScopeToSave(_ page: borrowing PendingRequest, of module: CompiledModule) -> Bool {
        guard page.nodeIndex == 0, let saving = module.outsideSaving,
            !hasInScope(page.request.url, module: page.moduleIndex)
        else { return false }
        return page.isStart ? !page.redirectChain.isEmpty : !takesOneHop || saving.isShown(by: page)
    }

    /// Whether such a request goes to a host that nobody has promised to work. That is not so for a host in
    /// the linking page's domain, or for one to which the site's own file has redirected.
    package func isAtStranger(_ page: borrowing PendingRequest, of module: CompiledModule) -> Bool {
        let url: WebURL = page.request.url
        guard let parent = page.parent, leavesScopeToSave(page, of: module),
            url.registrableDomain ?? url.host != parent.registrableDomain ?? parent.host
        else { return false }
        guard let link = page.redirectChain.first, hasInScope(link, module: page.moduleIndex) else {
            return true
        }
        return linkedFiles?.showsWantedFile(link) != true
    }
}
