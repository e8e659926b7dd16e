// Finds the route of a request. Must not know what routes do.

import Foundation
import HTTPTypes

/// The routes of a server, taken apart once: a flood of requests costs little before it is refused.
struct APIRouter: Sendable {
    private enum Part: Sendable {
        case word(String)
        /// Anything stands there, and the route hears it under this name.
        case name(String)
    }

    private struct Entry: Sendable {
        let route: APIRoute
        let parts: [Part]

        /// What the path has in the places of names; nil: it is another route's.
        func place(in path: [Substring]) -> [String: String]? {
            var place: [String: String] = [:]
            for (part, word) in zip(parts, path) {
                switch part {
                case .word(let known): if known != word { return nil }
                case .name(let name):
                    guard let word = String(word).removingPercentEncoding, !word.isEmpty else { return nil }
                    place[name] = word
                }
            }
            return place
        }
    }

    /// By the number of their parts.
    private let entries: [Int: [Entry]]
    /// Those without names, by their path.
    private let literal: [String: [APIRoute]]

    init(_ routes: [APIRoute]) {
        let all = routes.map { route in
            Entry(
                route: route,
                parts: route.pattern.split(separator: "/").map { part in
                    part.hasPrefix("{") ? .name(String(part.dropFirst().dropLast())) : .word(String(part))
                })
        }
        entries = Dictionary(grouping: all, by: \.parts.count)
        literal = Dictionary(grouping: routes.filter(\.places.isEmpty), by: \.pattern)
    }

    /// The route, and what stands in the places of its names.
    ///
    /// Errors: 404 and 405.
    func route(
        _ text: Substring, _ method: HTTPRequest.Method
    ) throws(APIFault) -> (APIRoute, [String: String]) {
        let method = method == .head ? .get : method
        if let route = literal[String(text)]?.first(where: { $0.method == method }) { return (route, [:]) }
        let path = text.split(separator: "/")
        let found = entries[path.count, default: []].compactMap { entry in
            entry.place(in: path).map { (entry.route, $0) }
        }
        // A word of a pattern goes before a name in its place.
        let fewest = found.map(\.1.count).min()
        let matching = found.filter { $0.1.count == fewest }
        if let route = matching.first(where: { $0.0.method == method }) { return route }
        let allowed = matching.map(\.0.method.rawValue)
        guard !allowed.isEmpty else {
            throw APIFault(
                404, "no_route", "route not found", hint: "GET /openapi.json lists the routes")
        }
        var fault = APIFault(405, "method", "method not allowed; use \(allowed.joined(separator: ", "))")
        fault.allow = allowed
        throw fault
    }
}
