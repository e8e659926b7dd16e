/// The keys with which a declared module tracks changes.
extension TableReader {
    /// Reads `changes`, `revisit`, `write_unchanged` and `ignore_patterns`.
    mutating func changeTracking() -> ChangeTracking? {
        let (isOn, writesUnchanged) = (flag("changes"), flag("write_unchanged") ?? false)
        let revisit = read("revisit", ChangeTracking.revisitAccepted) { kind in
            if case .text(let text) = kind { ChangeTracking.revisit(text) } else { nil }
        }
        let isImplied = revisit != nil || writesUnchanged
        if isOn == false, isImplied { fault("changes", "revisit and write_unchanged need it to be true") }
        var tracking = ChangeTracking(revisit: revisit, writesUnchanged: writesUnchanged)
        tracking.rules.patterns = ignoredPatterns()
        if !(isOn ?? isImplied), !tracking.rules.patterns.isEmpty {
            fault("ignore_patterns", "requires changes = true")
        }
        return isOn ?? isImplied ? tracking : nil
    }

    private mutating func ignoredPatterns() -> [TextPattern] {
        guard value("ignore_patterns") != nil else { return [] }
        var patterns: [TextPattern] = []
        for value in list("ignore_patterns") {
            guard let text = value.string else {
                fault("ignore_patterns", value, "accepted: regular expressions")
                continue
            }
            do {
                patterns.append(try TextPattern(text))
            } catch {
                fault("ignore_patterns", value, "\(error)")
            }
        }
        return patterns
    }

    /// Reads `item_key` of a module or a step.
    mutating func itemKey() -> [String]? {
        guard let value = value("item_key") else { return nil }
        let values = list("item_key")
        let names = values.compactMap(\.string)
        if names.isEmpty || names.count < values.count {
            fault("item_key", value, "accepted: one or more field names, such as [\"sku\"]")
        }
        return names
    }

    /// Gives a module's `item_key` to the steps that have its fields and no key of their own.
    func apply(itemKey: [String]?, tracksChanges: Bool, to nodes: inout [DeclaredNode]) {
        let names = Set(nodes.filter(\.emits).flatMap(\.fields).map(\.name))
        if tracksChanges, let taken = ChangeItem.fieldNames.first(where: names.contains) {
            fault("changes", "it writes the field \(taken): choose another name for yours")
        }
        guard let itemKey else { return }
        let matching = nodes.indices.filter { nodes[$0].emits && nodes[$0].hasFields(itemKey) }
        if matching.isEmpty { fault("item_key", "no step emits all of these fields") }
        for index in matching where nodes[index].itemKey == nil { nodes[index].itemKey = itemKey }
    }
}

extension DeclaredNode {
    func hasFields(_ names: [String]) -> Bool { Set(fields.map(\.name)).isSuperset(of: names) }
}

extension DeclaredModule {
    /// Nil unless it tracks changes.
    package var changes: ChangeTracking? { parts.options.changes }

    /// A copy of the module that tracks changes with these settings, such as those of command-line flags.
    package func tracking(_ changes: ChangeTracking) -> DeclaredModule {
        var module = self
        module.parts.options.changes = changes
        return module
    }
}
