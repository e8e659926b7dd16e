import HTTPTypes
import MocraEngine
import MocraFastPath

/// The versioned entries under `/config`, which override settings for some runs.
struct SettingsRoutes: RouteGroup {
    let node: NodeContext

    private struct ShownEntry: Encodable {
        var name: String
        var entry: NodeSettings.Entry

        func encode(to encoder: any Encoder) throws {
            try entry.encode(to: encoder)
            var container = encoder.container(keyedBy: Keys.self)
            try container.encode(name, forKey: .name)
        }

        private enum Keys: CodingKey {
            case name
        }
    }

    private static func schema(_ kind: NodeSettings.Kind, isAnswer: Bool) -> APISchema {
        let texts = APISchema.text(APIBody.textMax)
        var members: [APISchema.Member] = [.init("enabled", .boolean, isRequired: isAnswer)]
        if isAnswer { members += [.init("name", .string), .init("version", .integer(nil))] }
        let settings = APISchema.Member(
            "settings", isAnswer ? .map(.string) : .object(Self.keys), isRequired: isAnswer)
        switch kind {
        case .accounts, .platforms, .modules: members.append(settings)
        case .profiles:
            members.append(settings)
            for name in ["account", "platform", "module"] {
                members.append(.init(name, texts, isRequired: false))
            }
        case .middlewares:
            if isAnswer { members.append(settings) }
            members.append(.init("modules", isAnswer ? .array(.string) : .several(texts), isRequired: false))
            members.append(.init("weight", .integer(-1_000_000...1_000_000), isRequired: false))
        }
        return .object(members)
    }

    /// The largest integer that a JSON double holds exactly.
    private static let numberMax = (1 << 53) - 1

    /// The keys that an entry may override.
    private static let keys: [APISchema.Member] = EngineConfiguration.keys.filter {
        $0.rules.isOpenToAPI
    }.map { key in
        let schema: APISchema =
            switch key.form {
            case .integer(let range): .integer(range.clamped(to: -Self.numberMax...Self.numberMax))
            case .ratio: .number
            case .boolean: .boolean
            case .choice(let names): .choice(names)
            case .text(let lengthMax): .pattern("^[ -~]{0,\(min(lengthMax, APIBody.textMax))}$")
            }
        return .init(key.name, schema, isRequired: false)
    }

    private static let version = APIRoute.Parameter(
        "If-Match", .pattern("^\"?[0-9]{1,18}\"?$"), "The entry's current version, from its ETag.")

    var routes: [APIRoute] { NodeSettings.Kind.allCases.flatMap { entryRoutes($0) } }

    private func entryRoutes(_ kind: NodeSettings.Kind) -> [APIRoute] {
        let (pattern, answer) = ("/config/\(kind.rawValue)", Self.schema(kind, isAnswer: true))
        let changes = [
            (404, "Not found."), (412, "If-Match does not match the current version."),
            (428, "The entry exists, so If-Match is required."),
        ]
        return [
            APIRoute(
                method: .get, pattern: pattern, access: .read, scope: .node,
                text: "List settings for \(kind.rawValue).",
                answers: (200, .object([.init(kind.rawValue, .array(answer))])),
                handle: { _ in try .json([kind.rawValue: entries(kind)]) }),
            APIRoute(
                method: .get, pattern: pattern + "/{name}", access: .read, scope: .node,
                text: "Get an entry.",
                others: [(404, "Not found.")], answers: (200, answer),
                handle: { call in
                    guard let found = entries(kind).first(where: { $0.name == call.place["name"] }) else {
                        throw Self.noEntry(kind)
                    }
                    return try Self.versioned(.json(found), found.entry.version)
                }),
            APIRoute(
                method: .put, pattern: pattern + "/{name}", access: .write, scope: .node,
                text: "Create or replace an entry. It applies to runs that start or resume afterwards.",
                headers: [Self.version], body: Self.schema(kind, isAnswer: false), others: changes,
                answers: (200, answer), handle: { try await put($0, kind) }),
            APIRoute(
                method: .delete, pattern: pattern + "/{name}", access: .write, scope: .node,
                text: "Delete an entry.",
                headers: [Self.version], others: changes, answers: (200, .done),
                handle: { call in
                    let name = call.place["name"] ?? ""
                    guard manager.settings.all(kind)[name] != nil else { throw Self.noEntry(kind) }
                    _ = try await change(kind, name, call, to: nil)
                    return .done
                }),
        ]
    }

    private static func noEntry(_ kind: NodeSettings.Kind) -> APIError {
        APIError(404, "no_entry", "entry not found", hint: "list entries with GET /config/\(kind.rawValue)")
    }

    private static func versioned(_ answer: APIResponse, _ version: Int) -> APIResponse {
        var answer = answer
        answer.headers[.eTag] = "\"\(version)\""
        return answer
    }

    /// The entries, sorted by name. Compiled-in middleware is listed even without a stored entry.
    private func entries(_ kind: NodeSettings.Kind) -> [ShownEntry] {
        var all = manager.settings.all(kind)
        if kind == .middlewares {
            for (name, middleware) in manager.middleware where all[name] == nil {
                all[name] = NodeSettings.Entry(weight: middleware.weight)
            }
        }
        return all.sorted { $0.key < $1.key }.map { ShownEntry(name: $0.key, entry: $0.value) }
    }

    private func put(_ call: APICall, _ kind: NodeSettings.Kind) async throws -> APIResponse {
        guard let body = call.body, let name = call.place["name"] else {
            preconditionFailure("a route without its body")
        }
        guard name.utf8.count <= 255 else {
            throw APIError(404, "name", "the name is longer than 255 bytes")
        }
        if kind == .middlewares, manager.middleware[name] == nil { throw Self.noEntry(kind) }
        var entry = NodeSettings.Entry()
        entry.enabled = try body.flag("enabled") ?? true
        entry.settings = try Self.checked(try body.members("settings"))
        entry.account = try body.text("account")
        entry.platform = try body.text("platform")
        entry.module = try body.text("module")
        let modules = try body.texts("modules")
        if !modules.isEmpty { entry.modules = modules }
        entry.weight = try body.number("weight", -1_000_000...1_000_000)
        entry.version = try await change(kind, name, call, to: entry)
        return try Self.versioned(.json(ShownEntry(name: name, entry: entry)), entry.version)
    }

    /// Validates settings as the configuration file would, but requires each value's exact JSON type.
    private static func checked(_ settings: [String: APIValue]) throws(APIError) -> [String: String] {
        var configuration = EngineConfiguration()
        var texts: [String: String] = [:]
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) {
            guard let key = EngineConfiguration.keys.first(where: { $0.name == name }) else {
                let known = keys.map(\.name)
                let nearest = EditDistance.nearest(to: name, among: known)
                throw APIError(
                    400, "settings", "settings: unknown key \(name.prefix(60).debugDescription)",
                    hint: nearest.map { "did you mean \($0)?" } ?? "GET /openapi.json lists the keys")
            }
            guard key.rules.isOpenToAPI else {
                throw APIError(
                    400, "settings", "settings: \(name) is node-wide: set it in the configuration file",
                    hint: "most politeness, frontier, crawler and download_config keys can be overridden"
                )
            }
            let text = text(of: value, key.form)
            do throws(ConfigurationError) {
                if let text { try configuration.set(name, text) }
            } catch {
                throw APIError(400, "settings", "settings: \(error)")
            }
            guard let text else {
                throw APIError(
                    400, "settings", "settings: \(name): found \(value.found), accepted: \(key.accepted)")
            }
            texts[name] = text
        }
        return texts
    }

    /// The value in the text form that the configuration parses. Nil if it does not fit the key's `form`.
    private static func text(of value: APIValue, _ form: ConfigurationKey.Form) -> String? {
        switch (form, value) {
        case (.integer, .number(let number)):
            Int(exactly: number).flatMap { $0.magnitude <= numberMax ? "\($0)" : nil }
        case (.ratio, .number(let number)): "\(number)"
        case (.boolean, .boolean(let flag)): "\(flag)"
        case (.choice, .string(let text)): text
        case (.text, .string(let text)): text.utf8.allSatisfy { 0x20...0x7E ~= $0 } ? text : nil
        default: nil
        }
    }

    /// Writes an entry, or deletes it if `entry` is nil, provided that If-Match has its current version.
    /// Returns the new version.
    private func change(
        _ kind: NodeSettings.Kind, _ name: String, _ call: APICall, to entry: NodeSettings.Entry?
    ) async throws -> Int {
        let text = call.headers[.ifMatch]?.filter { $0 != "\"" }
        if let text, Int(text) == nil {
            throw APIError(400, "if_match", "If-Match: accepted: the version from the entry's ETag")
        }
        do {
            let known = text.flatMap { Int($0) } ?? 0
            if let cluster {
                return try await cluster.control.changeSetting(kind, name, from: known, to: entry)
            }
            let version = try manager.settings.change(kind, name, from: known, to: entry)
            await manager.reconsider()
            return version
        } catch let error as NodeSettings.Conflict {
            guard text != nil else {
                throw APIError(
                    428, "if_match", "the entry already exists with version \(error.version)",
                    hint: "send If-Match: \"\(error.version)\" to change it")
            }
            throw APIError(412, "version", "the entry is now at version \(error.version): read it and retry")
        }
    }

}
