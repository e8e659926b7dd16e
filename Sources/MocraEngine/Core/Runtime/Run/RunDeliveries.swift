import MocraFastPath
import Synchronization

/// Starts and ends the delivery of a run's items.
enum RunDeliveries {
    /// Feeds the sinks from the outbox. The task returns their first error.
    static func start(_ context: RunContext, _ features: [any Feature]) -> Task<EngineError?, Never>? {
        guard let durable = context.durable else { return nil }
        durable.outbox.setHeld(context.outputs.hold != nil)
        return Task { [coordinator = context.coordinator, hold = context.outputs.hold] in
            guard await hold?.waitForRelease() != false else { return nil }
            durable.outbox.setHeld(false)
            let failure = Mutex<EngineError?>(nil)
            let onFailure: @Sendable (EngineError) -> Void = { error in
                failure.withLock { $0 = $0 ?? error }
                coordinator.end(.failed(error))
            }
            async let others: Void = Self.deliver(features, onFailure)
            await durable.outbox.drain(onFailure: onFailure)
            await others
            return failure.withLock { $0 }
        }
    }

    private static func deliver(_ features: [any Feature], _ onFailure: (EngineError) -> Void) async {
        do throws(EngineError) {
            for feature in features { try await feature.deliver() }
        } catch {
            onFailure(error)
        }
    }

    /// Closes all sinks at once, since each may have to wait for its server. Returns their errors in order.
    static func close(_ sinks: [any Sink]) async -> [EngineError] {
        @Sendable func close(_ sink: any Sink) async -> SinkError? {
            do throws(SinkError) {
                try await sink.close()
                return nil
            } catch {
                return error
            }
        }
        if sinks.count == 1 { return await close(sinks[0]).map { [.sink($0)] } ?? [] }
        return await withTaskGroup(of: (index: Int, error: SinkError)?.self) { group in
            for (index, sink) in sinks.enumerated() {
                group.addTask { await close(sink).map { (index, $0) } }
            }
            var failures: [(index: Int, error: SinkError)] = []
            for await case let failure? in group { failures.append(failure) }
            return failures.sorted { $0.index < $1.index }.map { EngineError.sink($0.error) }
        }
    }
}
