import TestSupport

/// A crawl of a loopback site with a declared module that has one step.
struct ModuleRun {
    var items: [String]
    var messages: String

    /// - Parameters:
    ///   - step: TOML for the step.
    ///   - module: Further TOML for the module.
    init(
        _ step: String, module: String = "", type: String = "text/html; charset=utf-8",
        site: @escaping @Sendable (RecordedRequest) -> String
    ) async throws {
        let origin = try ScriptedOrigin { request in
            if request.target == "/robots.txt" { return .response(404) }
            return .response(headers: [("Content-Type", type)], body: Array(site(request).utf8))
        }
        let directory = try TemporaryDirectory()
        let head = "[[modules]]\nname = 'm'\nstart = '\(origin.url("/"))'\n\(module)\n"
        let path = try directory.write("m.toml", head + "[[modules.nodes]]\nkey = 'n'\n" + step)
        let result = try await Mocra.run(["crawl", "--module", path] + Self.flags)
        items = result.standardOutput.split(separator: "\n").map {
            String($0).replacing(origin.url(""), with: "")
        }
        messages = result.standardError
        withExtendedLifetime(directory) {}
    }

    static let flags = [
        "--no-state", "--allow-private", "--delay", "0", "--set", "crawler.request_max_retries=0",
    ]

    /// The rows of a table whose cells are separated by " | ".
    static func rows(_ table: String) -> [[String]] {
        table.split(separator: "\n").map { $0.split(separator: " | ").map { String($0) } }
    }

    /// Declares the fields f0, f1 and so on.
    static func fields(_ definitions: [String]) -> String {
        "[modules.nodes.fields]\n" + definitions.enumerated().map { "f\($0) = { \($1) }\n" }.joined()
    }

    /// The JSON of such a field in the first item.
    func field(_ index: Int) -> String? {
        guard let item = items.first, let key = item.firstRange(of: "\"f\(index)\":") else { return nil }
        let rest = item[key.upperBound...].dropLast()
        return String(rest[..<(rest.firstRange(of: ",\"f\(index + 1)\":")?.lowerBound ?? rest.endIndex)])
    }
}
