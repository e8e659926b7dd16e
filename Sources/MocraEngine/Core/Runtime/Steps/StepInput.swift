import MocraFastPath

/// An input for a workflow step, which turns it into requests.
package struct StepInput: Sendable {
    /// Shared by the input's copies, and released when the input is done or given up.
    let hold: RunHold
    var moduleIndex: Int
    var nodeIndex: Int
    var value: any Codable & Sendable
    var depth: Int
    var parent: WebURL?
    var retries = 0
    /// The iterations of the workflow loop that led here.
    var laps = 0
    var lineage = Lineage.root
    /// The page that it came from, with its depth and time. A persistent run has these in the input's row.
    var origin: (page: PendingRequest, depth: Int, at: LoopInstant)?
    /// Its row, in a persistent run.
    var task: StoredStepInput.Position?
    /// How often a process died while the step had it.
    var deaths = 0
    /// Whether its step has waited for the run to be idle.
    var hasIdled: Bool = false
}

extension StepInput {
    /// Decodes a stored input.
    ///
    /// Errors: the decoder's.
    init(_ task: StoredStepInput, at place: StoredStepInput.Position?, _ context: RunContext) throws {
        let (module, node) = context.steps.position(task.node)
        let value = try context.modules[module].nodes[node].decode(task.input)
        self.init(
            hold: RunHold(context.coordinator), moduleIndex: module, nodeIndex: node,
            value: value, depth: task.depth,
            parent: task.parent, laps: task.laps, task: place, deaths: task.deaths)
        if let lineage = task.lineage {
            self.lineage = lineage
        } else if let place, task.laps > 0 || !(value is NoInput) {
            lineage = .row(place.sequence)
        }
    }
}

/// A step cannot decode an input that its own module encoded.
struct UnreadableInput: Error {
    let module: String
    let message: String
}

/// A request or an input that a module addressed to a step that cannot take it.
struct StepError: Sendable {
    let url: WebURL
    let message: String
}
