import MocraFastPath
import Synchronization

/// Applies a run's block lists and pattern files to its lanes whenever they change.
final class ListWatch: Sendable {
    private let plan: RunPlan
    private let task: Mutex<Task<Void, Never>?> = Mutex(nil)

    init?(_ context: RunContext) {
        guard context.plan.blockLists != nil || context.plan.filter.hasLists else { return nil }
        plan = context.plan
    }

    func start(_ lanes: [CrawlLane], _ context: RunContext) {
        let (plan, storage, all) = (plan, context.storage, context.blockLists)
        @Sendable func record() { storage.putMeta(FilledLists.key, FilledLists(plan).row, host: "") }
        record()
        let watch = Task.detached {
            let (blocks, patterns) = (plan.blockLists, plan.filter.lists)
            var (blocksVersion, patternsVersion) = (0, 0)
            while (try? await Task.sleep(for: .milliseconds(250))) != nil {
                await BlockingPool.disk.run {
                    blocks?.refresh()
                    for lists in patterns { lists.refresh() }
                }
                if let blocks, case let latest = blocks.version, latest != blocksVersion {
                    blocksVersion = latest
                    record()
                    all.send(to: lanes)
                }
                if case let latest = plan.filter.version, latest != patternsVersion {
                    patternsVersion = latest
                    record()
                    for lane in lanes { lane.post(.patternsChanged) }
                }
            }
        }
        task.withLock { $0 = watch }
    }

    func stop() async {
        guard let watch = task.withLock({ $0.take() }) else { return }
        watch.cancel()
        await watch.value
    }

    func report(to progress: inout RunProgress) {
        if let skipped = plan.blockLists?.skippedRules, !skipped.isEmpty {
            progress.counters.warnings.add(
                CrawlWarning("block_rules_skipped", cause: skipped.joined(separator: "; ")))
        }
        for failure in (plan.blockLists?.failures ?? []) + plan.filter.lists.flatMap(\.failures) {
            progress.counters.warnings.add(
                CrawlWarning("list_unreadable", cause: "\(failure); the list's earlier entries still apply"))
        }
        for path in FilledLists(plan).blankPaths {
            progress.counters.warnings.add(
                CrawlWarning("list_empty", example: path))
        }
    }
}
