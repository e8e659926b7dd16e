/// Where a dispatched run starts, in place of its modules' own seeds.
///
/// - `seeds` alone are fetched for the first step, and with `step` for that step.
/// - `step` with `input` starts the workflow at that step.
package struct TaskInput: Codable, Sendable, Equatable {
    package static let seedsMax = 100_000
    package static let inputBytesMax = 1 << 20

    /// HTTP or HTTPS URLs.
    package var seeds: [String]
    /// The key of a workflow step.
    package var step: String?
    /// The step's input as JSON text.
    package var input: String?

    package init(seeds: [String] = [], step: String? = nil, input: String? = nil) {
        self.seeds = seeds
        self.step = step
        self.input = input
    }

    /// Whether the modules start as they do without a task.
    package var isEmpty: Bool { seeds.isEmpty && step == nil && input == nil }
}
