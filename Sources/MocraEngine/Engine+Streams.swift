/// The delivery progress of some tasks of a standing run.
package struct TaskProgress: Sendable {
    /// For each task, whether it is unfinished.
    package let areOpen: [Bool]
    /// The finished tasks are delivered once `deliveredSequence` has reached this.
    package let lastSequence: UInt64
    package let deliveredSequence: UInt64
}

/// Runs that take their work from a stream of tasks.
extension Engine {
    /// Crawls each task with the one registered module, and returns when the sequence and its last task have
    /// ended. The module's own seeds are not crawled.
    ///
    /// The sequence is read ahead by up to `TaskStreamOptions.maxBacklog` tasks, which are stored in batches.
    /// After a crash or a stop, pass the tasks again: those that are stored or have a result are duplicates.
    ///
    /// ```swift
    /// let (tasks, producer) = AsyncStream.makeStream(of: StreamTask.self)
    /// async let summary = engine.run(tasks: tasks)
    /// producer.yield(StreamTask(id: "1", url: "https://example.org/"))
    /// ```
    /// Errors: as for `run(_:)`, also if the run is not persistent. The sequence's own error is thrown once
    /// the tasks before it have ended.
    public func run<Tasks: AsyncSequence & Sendable>(tasks: Tasks, _ options: RunOptions = RunOptions())
        async throws -> RunSummary where Tasks.Element == StreamTask
    {
        var options = options
        options.standing = StandingRun()
        try await start(options)
        let buffer = TaskBuffer()
        let reading = Task { try await buffer.fill(from: tasks) }
        let feeding = Task { await feed(from: buffer) }
        defer { reading.cancel() }
        let summary: RunSummary
        do {
            defer { feeding.cancel() }
            summary = try await finish()
        }
        if await feeding.value { try await reading.value }
        return summary
    }

    /// As `TaskIntake.add`. Also nil if the run has not begun.
    package func add(_ tasks: [StreamTask], reportsRefusals: Bool) async throws(StoreError) -> TaskReceipt? {
        try await withRun { run throws(StoreError) in
            try await run.stream?.intake.add(tasks, reportsRefusals: reportsRefusals)
        }
    }

    /// Nil unless a standing run is active.
    package func progress(of tasks: [TaskKey]) -> TaskProgress? {
        guard let stream = currentRun?.stream else { return nil }
        let (areOpen, lastSequence) = stream.ledger.areOpen(tasks)
        return TaskProgress(
            areOpen: areOpen, lastSequence: lastSequence, deliveredSequence: stream.deliveredSequence)
    }

    /// As `TaskWithdrawals.withdraw`. Nil unless a standing run is active.
    package func withdraw(_ tasks: [TaskKey]) -> [Bool]? {
        currentRun?.stream.map { $0.withdrawals.withdraw(tasks, from: $0.ledger) }
    }

    /// Returns whether the run has taken all tasks of the buffer's sequence.
    private func feed(from buffer: TaskBuffer) async -> Bool {
        while let batch = await buffer.next() {
            // After an error of the store, the run fails with it.
            var receipt = try? await add(batch, reportsRefusals: true)
            while case .full? = receipt, (try? await Task.sleep(for: .milliseconds(20))) != nil {
                receipt = try? await add(batch, reportsRefusals: true)
            }
            guard case .verdicts? = receipt else { return false }
        }
        guard !Task.isCancelled else { return false }
        currentRun?.stream?.close()
        return true
    }
}

extension Run {
    fileprivate var stream: TaskStream? { features.last { $0 is TaskStream } as? TaskStream }
}
