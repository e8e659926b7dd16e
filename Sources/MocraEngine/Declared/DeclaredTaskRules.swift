import MocraFastPath

extension TaskRules {
    /// The rules of a declared module.
    ///
    /// - Parameters:
    ///   - seeds: Its seed URLs and sitemaps.
    ///   - stepURLs: The URLs that its steps' requests name.
    ///   - listsHosts: Whether it has `options.hosts`, which fixes its scope.
    init(_ nodes: [DeclaredNode], seeds: [WebURL], stepURLs: [WebURL], listsHosts: Bool) {
        self.init()
        self.seeds = { seeds + stepURLs }
        streamedSeeds = nodes[0].starts?.streamed
        domainRanks = nodes[0].starts?.ranks
        unreadableSeeds = nodes[0].starts?.unreadable
        if nodes[0].starts?.findsSitemaps == true { requestsVariant = "sitemaps" }
        // A task's seeds define the scope, unless the scope is all that confines a secret. A task must not
        // widen such a scope.
        if !listsHosts, !nodes.contains(where: \.request.sendsSecretToAnyOrigin) { keptInScope = stepURLs }
        requests = { urls, key in
            let node = try Self.step(key, in: nodes)
            guard !node.keepsInput, !node.request.needsInput else {
                throw DeclaredError(message: "it uses {{input.…}}; send an input instead")
            }
            let pages = try urls.map { try node.request(to: $0, DeclaredInput()) }
            return try DeclaredSitemap(first: node).addingSearch(to: pages)
        }
        input = { json, key in
            let node = try Self.step(key, in: nodes)
            guard json.kind == .object else { throw DeclaredError(message: "expected a JSON object") }
            let input = DeclaredInput(
                fields: Dictionary(zip(json.names, json.elements.map(DeclaredValue.init))) { $1 })
            // Reports a missing field now, rather than as a dead letter.
            _ = try node.request(input)
            if node.join != nil { return Joined(key: input.fields["key"]?.text ?? "", [input]) }
            return input
        }
    }

    private static func step(_ key: NodeKey, in nodes: [DeclaredNode]) throws(DeclaredError) -> DeclaredNode {
        guard let node = nodes.first(where: { $0.key == key }) else {
            throw DeclaredError(message: "it is a built-in step; name a declared one")
        }
        guard node.wait == nil else {
            throw DeclaredError(message: "it requires approval; start at the step before it")
        }
        return node
    }
}
