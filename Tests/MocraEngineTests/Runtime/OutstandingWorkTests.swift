import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct OutstandingWorkTests {
    private let coordinator = RunCoordinator(laneCount: 1)

    @Test func `a hold that is released twice counts once`() {
        let (first, second) = (RunHold(coordinator), RunHold(coordinator, count: 3))
        second.release()
        second.release()
        #expect(coordinator.load.outstanding == 1 && !coordinator.hasEnded)
        first.release()
        #expect(coordinator.hasEnded)
    }

    @Test func `a hold that is dropped lets the run complete`() {
        _ = RunHold(coordinator)
        #expect(coordinator.hasEnded)
    }

    @Test func `work that a cancelled run drops stays outstanding`() {
        withExtendedLifetime(RunHold(coordinator)) { coordinator.end(.cancelled) }
        #expect(coordinator.load.outstanding == 1)
    }

    @Test func `a run completes when its queue is empty and no hold is left`() {
        let (gauge, hold) = (WorkGauge(coordinator), RunHold(coordinator))
        gauge.set(5)
        hold.release()
        gauge.set(5)
        gauge.change(by: -2)
        #expect(coordinator.load.outstanding == 3 && !coordinator.hasEnded)
        gauge.set(0)
        #expect(coordinator.hasEnded)
    }

    @Test func `a stopped run completes if its last job ends before the store has counted its commit`()
        async throws
    {
        let (store, modules) = (MemoryStore(), [try CompiledModule(SiteModule(starts: []))])
        let opening = try RunOpening(store, modules, newRun: RunIdentifier(high: 1, low: 2))
        let writer = StoreWriter(store, syncMode: .async)
        let partition = StorePartition(writer: writer, frontier: FrontierStore(opening, maxDepth: nil))
        let partitions = StorePartitions([partition], coordinator: coordinator)
        partitions.open()
        coordinator.began()
        coordinator.laneStopped()
        partitions.write(to: 0) { frontier, _ in
            (frontier.counts.ledger.discovered, frontier.counts.ledger.queued) = (1, 1)
        }
        partitions.write(to: 0) { frontier, _ in
            (frontier.counts.ledger.queued, frontier.counts.ledger.done) = (0, 1)
        } then: { [coordinator] in
            coordinator.ended()
        }
        let end = await coordinator.waitForEnd()
        await writer.stop()
        if case .completed = end {} else { Issue.record("the run ended as \(end)") }
    }
}
