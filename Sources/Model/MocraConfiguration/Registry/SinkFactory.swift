/// The validated settings of a sink, from which each run opens its own `Sink`.
public protocol SinkFactory: Sendable {
    /// Opens the sink of a run. An error fails that run only.
    func makeSink(for context: SinkContext) throws -> any Sink

    /// Returns why a sink could not deliver items now, or nil if it could. The default returns nil.
    func checkReadiness(_ check: ReadinessCheck) async -> String?
}

extension SinkFactory {
    public func checkReadiness(_ check: ReadinessCheck) async -> String? { nil }
}

/// A factory whose sinks write to this machine's disk.
package protocol LocalSinkFactory: SinkFactory {}

/// The run that a sink is opened for.
public struct SinkContext: Sendable {
    /// The name prefix of the subdirectories of `directory` in which uploading sinks keep their parts.
    package static let spoolPrefix: String = "s3-"

    /// The run's id on a node, and nil elsewhere.
    public package(set) var runID: String?
    /// The names of the run's modules on a node, and empty elsewhere.
    public package(set) var modules: [String] = []
    /// The run's account on a node, which a caller may have chosen. Empty if it has none.
    public package(set) var account: String = ""
    /// The run's state directory, where a sink may keep files. Nil if the run has none.
    public let directory: String?
    /// Whether the run has delivered items before. The sink must then keep what its destination holds.
    public let isResuming: Bool
    /// Call this with a reason while the destination accepts nothing, and with nil once it does again.
    /// A node logs the reason, and reports the sink in `/health`.
    public package(set) var reportTrouble: @Sendable (String?) -> Void = { _ in }

    /// When the run was created, as `20260131T030000Z`.
    package var time: String = ""
    /// The sink's position among those of the run.
    package var index: Int = 0
    package var columns: CSVColumns = .ofFirstItems
    package var fieldTypes: [DeclaredFieldType] = []
    /// The maximum number of pages whose items a file sink queues for writing.
    package var capacity: Int = 1_024
    package var allowsPrivate: Bool = false
    package var onWarning: @Sendable (String) -> Void = { _ in }
    /// Whether another node may start the run over, with the same id and without this directory.
    package var isInCluster: Bool = false
    /// Whether the run takes a stream of tasks, which it does not fetch again after a restore.
    package var isStream: Bool = false
    /// Whether a sharded run was cancelled, so that no journal will deliver its items again.
    package var isRunCancelled: @Sendable () -> Bool = { false }
    /// The `uploadTarget` of each of the run's sinks that has one.
    package var uploadTargets: [String] = []
    /// Whether the run has shards, whose sinks only ever append.
    package var isSharded: Bool = false
    /// Whether the sink uploads the parts that an earlier process left. Set for a cancelled sharded run,
    /// whose spools hold the only copy of their items.
    package var uploadsLeftovers: Bool = false
    /// Whether the run was on one node before it moved to the shards.
    package var continuesUnsharded: Bool = false
    /// Whether a sink that uploads gives each item a `_mocra_id`, as it does in a cluster.
    package var addsIDs: Bool = false
    /// Set if the run began before its directory was restored.
    package var incarnation: Incarnation?

    package init(directory: String?, isResuming: Bool) {
        self.directory = directory
        self.isResuming = isResuming
    }

    /// Where a server's sink writes the items that were rejected.
    package var refusedFile: String? { directory.map { "\($0)/refused-\(index).jsonl" } }
}

/// A sink from `[[sinks]]` or from a destination, which has been validated but not opened.
package struct ConfiguredSink: Sendable, Equatable {
    /// The sink of a node that declares none: a file in the run's own directory.
    package static let standard = ConfiguredSink(SinkDeclaration(.jsonl, path: "{directory}/items.jsonl"))

    /// The name of its `SinkType`.
    package let type: String
    package var isEnabled: Bool = true
    package internal(set) var common = CommonSinkSettings()
    package let factory: any SinkFactory
    /// What a reload compares.
    private let definition: any Equatable & Sendable

    init(type: String, _ factory: any SinkFactory, definition: any Equatable & Sendable) {
        self.type = type
        self.factory = factory
        self.definition = definition
    }

    /// Whether it writes to this machine's disk.
    package var isLocal: Bool { factory is FileSinkFactory || factory is any LocalSinkFactory }

    package func open(_ context: SinkContext) throws(SinkError) -> any Sink {
        do {
            let sink = try factory.makeSink(for: context)
            if common.upserts { try sink.requireUpserts() }
            return sink
        } catch {
            throw error as? SinkError ?? .refused(place: "the \(type) sink", reason: "\(error)")
        }
    }

    package static func == (left: Self, right: Self) -> Bool {
        func isEqual<Value: Equatable>(_ value: Value) -> Bool { value == right.definition as? Value }
        return left.type == right.type && left.common == right.common && isEqual(left.definition)
    }
}
