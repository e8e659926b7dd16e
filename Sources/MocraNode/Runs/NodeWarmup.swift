// Before a node begins runs it tries its sinks: servers that start with it get their time, and a wrong
// address or password shows at the start, not with the first item. Must not know routes.

import Logging
import MocraCluster
import MocraEngine
import MocraFastPath
import Synchronization

/// Isolation: any thread.
final class NodeWarmup: Sendable {
    private static let pauseMsMax = 30_000

    private let office: RunOffice
    private let log: Logger
    private let failures = Mutex<[String: Int]>([:])

    init(_ office: RunOffice, _ log: Logger) {
        self.office = office
        self.log = log
    }

    /// The sinks that have not been reached, with their attempts so far.
    var unreached: [String: Int] { failures.withLock { $0 } }

    /// Returns when each sink was reached or has had its attempts, or the task is cancelled.
    func warmUp() async {
        let setup = office.setup
        await reach(setup.usedSinks.map(\.name), attempts: setup.configuration.warmup.attempts)
        for name in unreached.keys.sorted() where !Task.isCancelled {
            log.error("starting without the sink \(name): runs retain their items until it is available")
        }
    }

    /// Goes on with those that were not reached, so that the node's health says when they are.
    func keepTrying() async { await reach(Array(unreached.keys), attempts: .max) }

    private func reach(_ names: [String], attempts: Int) async {
        await withDiscardingTaskGroup { group in
            for name in names { group.addTask { await self.reach(name, attempts: attempts) } }
        }
    }

    private func reach(_ name: String, attempts: Int) async {
        while case let failed = unreached[name] ?? 0, failed < attempts {
            let settings = office.setup.configuration.warmup
            if failed > 0 {
                let pauseMs = min(settings.backoffMs << min(failed - 1, 16), Self.pauseMsMax)
                // Cancelled when the node stops.
                guard (try? await Task.sleep(for: .milliseconds(pauseMs))) != nil else { return }
            }
            // A reload may have mended it, or taken it away.
            let setup = office.setup
            let fault = await setup.usedSinks.first { $0.name == name }?.sink.probe(
                timeoutMs: settings.timeoutMs,
                allowsPrivate: setup.configuration.download.fetch.addressPolicy == .any,
                clients: office.sinkClients, log: log)
            if Task.isCancelled { return }
            failures.withLock { $0[name] = fault == nil ? nil : failed + 1 }
            guard let fault else {
                if failed > 0 { log.info("the sink \(name) is available again") }
                return
            }
            if failed < settings.attempts {
                log.warning("the sink \(name), attempt \(failed + 1) of \(settings.attempts): \(fault)")
            }
        }
    }
}
