import Glibc
package import MocraFastPath

/// Keeps the routes after `#` in the links and redirects of pages that are rendered.
final class RouteStage: OutputStage, ResponseStage {
    private let context: FeatureContext

    init(_ context: FeatureContext) { self.context = context }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        let step = context.modules[call.module].nodes[call.node]
        guard output.hasRequests, context.urlRules.renders(nil, in: step), response.mayHaveRoutes else {
            return
        }
        // Requests keep their fragments, unlike a page's plain links.
        var requests = output.requests
        guard let routed = requests.first(where: { $0.url.route != nil }) else { return }
        guard context.urlRules.keepsRoutes else { return output.warn(.routesSkipped(routed.url)) }
        // docsify names a heading as `#/page?id=heading`.
        if response.rendering != nil, !response.document.css(".markdown-section a.anchor[data-id]").isEmpty {
            for index in requests.indices {
                let url = requests[index].url
                guard let route = url.route, let query = route.firstRange(of: "?id=") else { continue }
                requests[index].url = url.withRoute(route[..<query.lowerBound])
            }
        }
        output = output.replacing(requests: requests, items: output.items)
    }

    /// Gives a redirect's target the route that its `Location` names. If it names none and only moves the
    /// application, the target keeps the page's route.
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let step = context.modules[attempt.module].nodes[attempt.page.nodeIndex]
        guard let next = attempt.next?.request, context.urlRules.keepsRoutes,
            context.urlRules.renders(next, in: step)
        else { return .next }
        attempt.next?.request.url = response.routed(next.url)
        return .next
    }
}

extension CrawlWarning {
    fileprivate static func routesSkipped(_ url: WebURL) -> CrawlWarning {
        CrawlWarning("render_hash_routes", subject: String(url.host), example: url.href)
    }
}

extension Response {
    /// Whether the HTML has `#/` or `#!`. Every page of a rendered crawl is asked, so this uses `memchr`.
    var mayHaveRoutes: Bool {
        guard isHTML else { return false }
        return withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                guard let base = bytes.baseAddress else { return false }
                var start = 0
                while start < bytes.count - 1,
                    let found = unsafe memchr(base + start, Int32(UInt8(ascii: "#")), bytes.count - 1 - start)
                {
                    start = unsafe UnsafeRawPointer(found) - base + 1
                    let next = unsafe bytes[start]
                    if next == UInt8(ascii: "/") || next == UInt8(ascii: "!") { return true }
                }
                return false
            }
        }
    }

    /// The target of this redirect with the route that a browser would show.
    package func routed(_ target: WebURL) -> WebURL {
        guard let named = try? WebURL(header("location") ?? "", base: url) else { return target }
        // Every route of an application may be sent to one login page.
        let isApplication =
            target.path.hasPrefix(url.path)
            || target.query == nil && (target.path.hasSuffix("/") || target.path.hasSuffix("/index.html"))
        let inherits = named.fragment == nil && rendering == nil && isApplication
        return target.withRoute(inherits ? url.route : named.route)
    }
}
