import MocraFastPath

/// A task, validated for one module.
struct TaskStart: Sendable {
    /// The position of the step at which the workflow starts.
    let step: Int
    /// The requests that replace the first step's own. Nil if the task has no seeds.
    private(set) var requests: [Request]?
    /// The step's input, decoded and encoded. Nil if the task has seeds.
    private(set) var input: (value: any Codable & Sendable, bytes: [UInt8])?
    private(set) var scope: CrawlScope
    /// The origins that get the module's credentials. A task never adds to them.
    let trustedOrigins: Set<String>

    /// Nil if the task asks for the module's ordinary start.
    init?(_ task: TaskInput, for module: CompiledModule) throws(TaskError) {
        step = try Self.position(of: task.step, in: module)
        if task.seeds.isEmpty, task.input == nil, step == 0 { return nil }
        scope = module.scope
        trustedOrigins = try Self.trustedOrigins(of: module)
        if task.seeds.isEmpty {
            input = try Self.input(task.input, of: module.nodes[step], module.taskRules)
        } else if task.input == nil {
            try addSeeds(task.seeds, module)
        } else {
            throw TaskError("seeds and input cannot be combined: send one of them")
        }
    }

    static func trustedOrigins(of module: CompiledModule) throws(TaskError) -> Set<String> {
        let origins = module.trustedOrigins.union((module.taskRules.seeds?() ?? []).lazy.map(\.origin))
        if module.hasCredentials, origins.isEmpty {
            throw TaskError(
                "the module has a login or credential headers, and a task cannot choose who gets them: list"
                    + " the origins in ModuleOptions.trustedOrigins")
        }
        return origins
    }

    private static func position(of step: String?, in module: CompiledModule) throws(TaskError) -> Int {
        guard let step else { return 0 }
        guard let index = module.nodes.firstIndex(where: { $0.key.name == step }) else {
            let steps = module.nodes.map(\.key.name).joined(separator: ", ")
            throw TaskError("there is no step \(quoted(step)); the steps are \(steps)")
        }
        return index
    }

    private static func urls(_ seeds: [String]) throws(TaskError) -> [WebURL] {
        var urls: [WebURL] = []
        for (index, seed) in seeds.enumerated() {
            do {
                urls.append(try WebURL(seed).withoutCredentials)
            } catch {
                throw TaskError("seeds[\(index)] \(quoted(seed)): \(error)")
            }
        }
        return urls
    }

    private mutating func addSeeds(_ seeds: [String], _ module: CompiledModule) throws(TaskError) {
        guard seeds.count <= TaskInput.seedsMax else {
            throw TaskError("found \(seeds.count) seeds, accepted: at most \(TaskInput.seedsMax)")
        }
        let inputs = module.isList ? seeds.enumerated().map { ListInput($1, line: $0 + 1) } : nil
        let urls = if let inputs { inputs.map(\.url) } else { try Self.urls(seeds) }
        if let kept = module.taskRules.keptInScope { scope = CrawlScope(seeds: urls + kept) }
        let twins = SeedScope([module])
        for (index, url) in urls.enumerated() where !scope.allows(url.host) && !twins.allows(url, module: 0) {
            // An invalid list input is never fetched and only gets an error row, so the scope is irrelevant.
            if inputs?[index].isValid == false { continue }
            throw TaskError(
                "seeds[\(index)]: the host \(url.host) is outside the module's scope: add it to the module's"
                    + " hosts")
        }
        do {
            requests =
                try inputs.map(module.requests) ?? module.taskRules.requests(urls, module.nodes[step].key)
        } catch {
            throw TaskError("step \"\(module.nodes[step].key)\" cannot take the seeds: \(error)")
        }
    }

    private static func input(
        _ text: String?, of node: ErasedNode, _ rules: TaskRules
    ) throws(TaskError) -> (value: any Codable & Sendable, bytes: [UInt8]) {
        if node.takesNoInput {
            guard text == nil else {
                throw TaskError("step \"\(node.key)\" takes no input: remove it, or name another step")
            }
            return (NoInput(), StoredStepInput.noInput)
        }
        guard let text else { throw TaskError("step \"\(node.key)\" needs an input or seeds") }
        guard text.utf8.count <= TaskInput.inputBytesMax else {
            throw TaskError("the input has \(text.utf8.count) bytes, accepted: at most 1 MiB")
        }
        do {
            let json = try JSONDocument(text).root
            let value = try rules.input?(json, node.key) ?? node.decodeJSON(json)
            let bytes = try node.encode(value)
            // A persistent run reads the stored form, and would otherwise fail at every start.
            return (try node.decode(bytes), bytes)
        } catch {
            throw TaskError("step \"\(node.key)\" cannot take the input: \(error)")
        }
    }

    private static func quoted(_ text: String) -> String {
        String(Redaction.text(String(text.prefix(4_096))).prefix(200)).debugDescription
    }
}
