/// Decides which of a run's sinks take the items of each step.
///
/// A route is a list of sink names. It is fixed when the page commits and stored with the items, so a
/// resumed run, or another node, delivers them to the same sinks. A sink without a name takes every item.
package struct SinkRouting: Sendable {
    /// The sinks that take items, in order.
    package private(set) var names: [String?] = []
    /// Names that modules may use, although no item goes there: archives and disabled sinks.
    package var idleNames: Set<String> = []
    package private(set) var archiveNames: [String] = []

    package mutating func add(_ name: String?, takesItems: Bool) throws(SinkError) {
        if let name, names.contains(name) {
            throw .refused(place: "the sink \(name)", reason: "another sink already has this name")
        }
        guard !takesItems else { return names.append(name) }
        archiveNames.append(name ?? "unnamed")
        if let name { idleNames.insert(name) }
    }

    /// Refuses a route to an unknown name, unless no sink has a name.
    func check(_ module: CompiledModule) throws(SinkError) {
        let known = idleNames.union(names.compactMap(\.self))
        guard !known.isEmpty else { return }
        for route in [module.sinks] + module.nodes.map(\.sinks) {
            if route?.isEmpty == true {
                throw .refused(
                    place: "no sink", reason: "module \"\(module.name)\" has an empty list of sinks")
            }
            guard let name = route?.first(where: { !known.contains($0) }) else { continue }
            throw .refused(
                place: "the sink \(name)",
                reason: "module \"\(module.name)\" names it, but the run has only "
                    + known.sorted().joined(separator: ", "))
        }
    }

    /// Refuses a stream whose results would be lost, or mixed with its items by accident.
    package func checkResults(of module: CompiledModule) throws(SinkError) {
        guard let name = module.stream?.resultSink,
            !names.contains(name) && !idleNames.contains(name) || module.sinks == nil
        else { return }
        throw .refused(
            place: "the sink \(name)",
            reason: "module \"\(module.name)\" sends it results: add it, and name the module's other sinks")
    }

    /// The route for a step's items. Nil for all sinks.
    @inline(__always)
    package func route(ofStep step: Int, in module: CompiledModule) -> [String]? {
        guard let route = module.nodes[step].sinks ?? module.sinks else { return nil }
        return route.allSatisfy { names.contains($0) } ? route : route.filter { names.contains($0) }
    }

    /// Whether the sink at `index` takes a batch. If all the sinks of a stored route have since been renamed
    /// or removed, every sink does, so that the items are not lost.
    func sink(at index: Int, takes items: ItemBatch) -> Bool {
        guard let route = items.source?.route, index < names.count, let name = names[index] else {
            return true
        }
        return route.contains(name) || hasLostItsSinks(items)
    }

    func hasLostItsSinks(_ items: ItemBatch) -> Bool {
        guard let route = items.source?.route else { return false }
        return !route.isEmpty && !route.contains { names.contains($0) }
    }
}
