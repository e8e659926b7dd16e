import MocraFastPath

/// Follows the literal addresses that `onclick` attributes assign to `location`. It is for guests only,
/// because a button acts more often than a link does.
struct ClickLinks: Sendable {
    /// The search costs a hundredth of a crawl's time, mostly on large pages. Beyond the seeds' links, those
    /// are searched only on a host that has had such a button.
    private static let smallBytesMax: Int = 64 << 10
    private static let elements = HTMLSelector(literal: "[onclick*=location]")

    let context: FeatureContext

    func follow(on response: borrowing Response, _ output: inout NodeOutput, module: Int) {
        guard response.bodyBytes <= Self.smallBytesMax || isWorthSearching(response, module: module),
            response.withBody({ ClickHandlers.mayNavigate(in: $0) })
        else { return }
        add(of: response, to: &output, module: module)
    }

    private func isWorthSearching(_ response: borrowing Response, module: Int) -> Bool {
        response.depth <= 1 || context.wantsDocuments(module: module)
            || context.marks.contains(Self.mark(response.url))
    }

    @inline(never)
    private func add(of response: borrowing Response, to output: inout NodeOutput, module: Int) {
        guard response.isHTML, response.allowsAllLinks || !response.robots.nofollow else { return }
        let document: HTMLDocument = response.document
        let base: WebURL = document.baseURL
        let elements = document.css(Self.elements).nodes.prefix(ExtractionLimits().linksMax)
        let links: [Request] = elements.compactMap { element in
            guard let location = Self.location(in: element["onclick"] ?? ""), !location.hasPrefix("#"),
                let url = document.resolve(location, against: base), !Self.mayAct(element, url)
            else { return nil }
            return Request(link: url)
        }
        guard !links.isEmpty else { return }
        // The marks of a crawl of very many hosts would not be bounded.
        if !context.modules[module].isOpenCrawl, context.modules[module].scope.seedIndex == nil {
            context.marks.insert(Self.mark(response.url))
        }
        output = output.replacing(requests: output.listedRequests + links, keepsLinks: true)
    }

    private static func mayAct(_ element: HTMLNode, _ url: WebURL) -> Bool {
        let target: LinkTarget = LinkTarget(url)
        let label: LinkLabel = LinkLabel([LinkLabel.Anchor(element)])
        return target.mayActUnlabelled || target.hasCertainVerb || label.beginsWithVerb
            || !label.wholeVerbs.isEmpty
    }

    private static func location(in handler: String) -> String? {
        let end: String.Index = handler.ranges(of: "return false").last?.lowerBound ?? handler.endIndex
        return LocationScript.location(in: String(handler[..<end]), secondsMax: 0)
    }

    private static func mark(_ url: WebURL) -> String { "clicks \(url.host)" }
}
