import MocraFastPath
import Synchronization

/// Gives a run's lanes its block lists whenever their files change.
final class BlockWatch: Feature {
    private let lists: BlockLists
    private let task: Mutex<Task<Void, Never>?> = Mutex(nil)

    init?(_ context: RunContext) {
        guard let lists = context.plan.blockLists else { return nil }
        self.lists = lists
    }

    func addStages(to pipeline: Pipeline) {}

    func start(_ lanes: [CrawlLane], _ context: RunContext) {
        let watch = Task.detached { [lists] in
            var version = 0
            while (try? await Task.sleep(for: .milliseconds(250))) != nil {
                await BlockingPool.disk.run { lists.refresh() }
                guard case let latest = lists.version, latest != version else { continue }
                version = latest
                for lane in lanes { lane.post(.blockLists(lists.current)) }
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
        if case let skipped = lists.skippedRules, !skipped.isEmpty {
            progress.counters.warnings.add(
                CrawlWarning(
                    code: "block_rules_skipped", cause: skipped.joined(separator: "; "),
                    remedy: "use --exclude for paths, and delete a domain's block to allow it"))
        }
        for failure in lists.failures {
            progress.counters.warnings.add(
                CrawlWarning(
                    code: "block_list_unreadable",
                    cause: "\(failure); the list's earlier entries still apply",
                    remedy: "correct the file"))
        }
    }
}
