import Logging
import MocraEngine
import MocraFastPath
import Synchronization

/// Checks a node's sinks and downloaders before it starts runs. Servers that start with the node get time to
/// come up, and a wrong address or password shows at once instead of with the first item.
///
/// Isolation: any thread.
final class NodeWarmup: Sendable {
    enum Component: Hashable, Comparable, CustomStringConvertible {
        case sink(String)
        case downloader(String)

        var description: String {
            switch self {
            case .sink(let name): "sink \(name)"
            case .downloader(let name): "downloader \(name)"
            }
        }
    }

    private let manager: RunManager
    private let log: Logger
    private let failures = Mutex<[Component: Int]>([:])
    /// How long the latest check of each component took.
    private let checkMs = Mutex<[Component: Int]>([:])

    init(_ manager: RunManager, _ log: Logger) {
        self.manager = manager
        self.log = log
    }

    /// The components that have not passed their check, with their attempts so far.
    var unreached: [Component: Int] { failures.withLock { $0 } }

    /// Nil before the component's first check has ended.
    func durationMs(of component: Component) -> Int? { checkMs.withLock { $0[component] } }

    /// Returns when each component has passed or used its attempts, or the task is cancelled.
    func warmUp() async {
        let setup = manager.setup
        let components =
            setup.usedSinks.map { Component.sink($0.name) } + setup.checkedDownloaders.map { .downloader($0) }
        await reach(components, isEndless: false)
        for component in unreached.keys.sorted() where !Task.isCancelled {
            let effect =
                if case .sink = component { "runs retain their items" } else { "its requests may fail" }
            log.error("starting without the \(component): \(effect) until it is available")
        }
    }

    /// Repeats the failed checks, so that the node's health shows when they pass.
    func keepTrying() async { await reach(Array(unreached.keys), isEndless: true) }

    private func reach(_ components: [Component], isEndless: Bool) async {
        await withDiscardingTaskGroup { group in
            for component in components {
                group.addTask { await self.reach(component, isEndless: isEndless) }
            }
        }
    }

    /// `[warmup]`, with a sink's own values.
    private func budget(of component: Component) -> WarmupConfiguration {
        let setup = manager.setup
        let sink = setup.usedSinks.first { component == .sink($0.name) }?.sink
        return sink?.common.warmup(over: setup.configuration.warmup) ?? setup.configuration.warmup
    }

    private func reach(_ component: Component, isEndless: Bool) async {
        while true {
            let (failed, settings) = (unreached[component] ?? 0, budget(of: component))
            guard isEndless || failed < settings.attempts else { return }
            if failed > 0 {
                let backoff: RetrySchedule = .exponential(baseMs: settings.backoffMs, maxMs: 30_000)
                let pauseMs: Int = backoff.waitMs(retry: failed - 1, random: 0)
                // Cancelled when the node stops.
                guard (try? await Task.sleep(for: .milliseconds(pauseMs))) != nil else { return }
            }
            let startedAt = LoopInstant.now()
            let fault = await check(component, timeoutMs: settings.timeoutMs)
            if Task.isCancelled { return }
            failures.withLock { $0[component] = fault == nil ? nil : failed + 1 }
            checkMs.withLock { $0[component] = startedAt.milliseconds(to: .now()) }
            guard let fault else {
                if failed > 0 { log.info("the \(component) is available again") }
                return
            }
            if failed < settings.attempts {
                log.warning("the \(component), attempt \(failed + 1) of \(settings.attempts): \(fault)")
            }
        }
    }

    /// Uses the current setup, because a reload may have corrected or removed the component.
    private func check(_ component: Component, timeoutMs: Int) async -> String? {
        let setup = manager.setup
        let check = ReadinessCheck(
            timeoutMs: timeoutMs, allowsPrivate: setup.configuration.download.fetch.addressPolicy == .any
        ) { [log] in log.warning("\($0)") }
        return await check.run { check in
            switch component {
            case .sink(let name):
                await setup.usedSinks.first { $0.name == name }?.sink.factory.checkReadiness(check)
            case .downloader(let name): await setup.downloaders[name]?.checkReadiness(check)
            }
        }
    }
}
