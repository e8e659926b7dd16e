/// How a module takes a stream of tasks. See `ModuleOptions.stream`.
public struct TaskStreamOptions: Sendable, Equatable {
    /// The name of the sink that gets each task's result. The module must then name the sinks of its items.
    public var resultSink: String?
    /// The most pages of one task, without redirects and saved files.
    public var maxPages: Int
    /// The stream takes no more tasks while this many are unfinished.
    public var maxBacklog: Int
    /// How long a task's result is stored, and a task with the same id is a duplicate.
    public var retention: Duration

    /// Creates options. Each has a default.
    public init(
        resultSink: String? = nil, maxPages: Int = 100, maxBacklog: Int = 100_000,
        retention: Duration = .seconds(86_400)
    ) {
        (self.resultSink, self.retention) = (resultSink, retention)
        (self.maxPages, self.maxBacklog) = (maxPages, maxBacklog)
    }
}

/// One URL for a stream's module to crawl.
public struct StreamTask: Sendable {
    package static let idBytesMax: Int = 512
    package static let metaBytesMax: Int = 16 << 10
    package static let priorities: ClosedRange<Int> = -1_000...1_000
    /// How far ahead `notBefore` may be.
    package static let waitMsMax: Int64 = 366 * 86_400_000
    /// The members that each item of a task gets.
    package static let itemFields: [String] = ["task_id", "task_meta"]
    /// The members of a task's result, in order.
    package static let resultFields: [String] =
        itemFields + [
            "state", "url", "status", "error", "message", "pages", "failed_pages", "items", "warnings",
            "accepted_at", "ended_at",
        ]

    /// Tasks with the same id are one task. 1 to 512 bytes.
    public let id: String
    /// The task's first page.
    public let url: String
    /// A JSON object on one line. Empty if the task has no metadata.
    package let metaJSON: String
    /// Among the tasks of one host, those with a higher priority start first. From -1,000 to 1,000.
    public var priority: Int = 0
    /// The task does not start before this time, which is at most a year ahead. Nil means at once.
    public var notBefore: WallClockInstant?
    /// Why the task is refused, if its message could be read only in part.
    package var problem: String?

    /// Creates a task. Its items and its result get `meta` as their `task_meta`.
    public init(id: String, url: String, meta: [String: String] = [:]) {
        var writer = JSONWriter()
        if !meta.isEmpty {
            writer.beginObject()
            for (name, value) in meta.sorted(by: { $0.key < $1.key }) { writer.field(name, value) }
            writer.endObject()
        }
        self.init(id: id, url: url, metaJSON: String(decoding: writer.bytes, as: UTF8.self))
    }

    package init(id: String, url: String, metaJSON: String) {
        self.id = id
        self.url = url
        self.metaJSON = metaJSON
    }
}

/// Makes a run the standing run of a stream. It starts without seeds, and waits for tasks.
package struct StandingRun: Sendable {
    /// The run completes after this long without a task. Nil for never.
    package var idleMs: Int?
    /// Lowers `TaskStreamOptions.maxPages`.
    package var pagesMax: Int?
    /// Whether another stream waits for this one's slot. An idle run then completes at once.
    package var isSlotWanted: @Sendable () -> Bool = { false }
    /// Whether an operator has cancelled its tasks. Each then gets a result, and the run completes.
    package var isCancelling: @Sendable () -> Bool = { false }

    package init(idleMs: Int? = nil, pagesMax: Int? = nil) {
        (self.idleMs, self.pagesMax) = (idleMs, pagesMax)
    }
}

extension EngineConfiguration {
    /// Without the budgets of a run, which a stream would use up and never get back.
    package var withoutBudgets: EngineConfiguration {
        var configuration = self
        (configuration.frontier.maxPages, configuration.frontier.maxBytes) = (nil, nil)
        (configuration.frontier.maxPagesPerHost, configuration.frontier.maxBytesPerHost) = (nil, nil)
        (configuration.frontier.maxPagesPerDomain, configuration.frontier.maxTimeMsPerHost) = (nil, nil)
        // Tasks may ask for the same pages again and again, which is what a trap looks like.
        configuration.frontier.trapGuard = false
        return configuration
    }
}
