/// Maps workflow steps to the numbers that identify them in rows, and back.
struct StepNumbering: Sendable {
    private let modules: [CompiledModule]
    /// A store's numbers are stable across processes. Without them, a step's position serves as its number.
    private let stored: ModuleNumbers?

    init(_ modules: [CompiledModule], stored: ModuleNumbers?) {
        self.modules = modules
        self.stored = stored
    }

    func number(module: Int, node: Int) -> Int {
        stored?.number(module: module, node: node) ?? module << 16 | node
    }

    /// The names of a step and its module, even if they are no longer registered.
    func names(_ number: Int) -> (module: String, node: String) {
        if let stored {
            let names = stored.names(number)
            return (names?.module ?? "", names?.node ?? "")
        }
        let (module, node) = position(number)
        return (modules[module].name, modules[module].nodes[node].key.name)
    }

    /// The indices of a registered step.
    func position(_ number: Int) -> (module: Int, node: Int) {
        guard let stored else { return (number >> 16, number & 0xFFFF) }
        do throws(RowError) {
            return try stored.position(number)
        } catch {
            preconditionFailure("a step that is not registered: \(error)")
        }
    }
}
