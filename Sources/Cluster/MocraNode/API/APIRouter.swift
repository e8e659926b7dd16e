import Foundation
import HTTPTypes

/// Finds a request's route. Patterns are parsed in advance, so that refusing a flood of requests is cheap.
struct APIRouter: Sendable {
    private enum Part: Sendable {
        case word(String)
        /// A path parameter, which matches any non-empty segment.
        case name(String)
    }

    private struct Entry: Sendable {
        let route: APIRoute
        let parts: [Part]

        /// The values of the path parameters; nil if the path does not match.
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

    /// By the number of path segments.
    private let entries: [Int: [Entry]]
    /// The routes without path parameters, by path.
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

    /// The matching route, and the values of its path parameters.
    ///
    /// Errors: 404 and 405.
    func route(
        _ text: Substring, _ method: HTTPRequest.Method
    ) throws(APIError) -> (APIRoute, [String: String]) {
        let method = method == .head ? .get : method
        if let route = literal[String(text)]?.first(where: { $0.method == method }) { return (route, [:]) }
        let path = text.split(separator: "/")
        let found = entries[path.count, default: []].compactMap { entry in
            entry.place(in: path).map { (entry.route, $0) }
        }
        // A literal segment takes precedence over a parameter.
        let fewest = found.map(\.1.count).min()
        let matching = found.filter { $0.1.count == fewest }
        if let route = matching.first(where: { $0.0.method == method }) { return route }
        let allowed = matching.map(\.0.method.rawValue)
        guard !allowed.isEmpty else {
            throw APIError(
                404, "no_route", "route not found", hint: "GET /openapi.json lists the routes")
        }
        var fault = APIError(405, "method", "method not allowed; use \(allowed.joined(separator: ", "))")
        fault.allow = allowed
        throw fault
    }
}
