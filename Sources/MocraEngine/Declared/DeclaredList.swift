extension TableReader {
    /// Refuses what would give an input of a module with `list = true` more or less than one row.
    func checkList(
        _ nodes: [DeclaredNode], hasLogin: Bool, headers: [DeclaredRequest.Member],
        _ options: inout ModuleOptions
    ) {
        options.listsPages = true
        options.policies = .list
        guard let node = nodes.first else { return }
        let conflicts: [(String, Bool)] = [
            ("a second step", nodes.count > 1), ("each", node.each != nil), ("follow", !node.follows.isEmpty),
            ("paginate", node.pagination != nil), ("submit", !node.submissions.isEmpty),
            ("request.url", node.request.url != nil), ("file fields", node.fields.contains(where: \.isFile)),
            ("login", hasLogin), ("changes", options.changes != nil),
        ]
        for (name, isPresent) in conflicts where isPresent {
            fault("list", "a list has one step and one row for each input: remove \(name)")
        }
        for name in node.fields.map(\.name) where ListStep.fieldNames.contains(name) {
            fault("list", "every row of a list has the field \(name): rename or remove yours")
        }
        if node.request.sendsSecretToAnyOrigin || DeclaredRequest(headers: headers).sendsSecretToAnyOrigin {
            fault(
                "list", "a list follows redirects to any host: send secrets in a header such as Authorization"
            )
        }
    }
}
