import MocraFastPath
import Synchronization

/// Keeps a page queued while its body would reach the disk's reserve. It holds no bytes and sends no request
/// meanwhile. Once `SpaceWaitMachine` ends the wait, it has a last attempt, whose failure is a certain loss.
///
/// Isolation: any thread.
final class SpaceWaits: Sendable {
    private struct Wait {
        let need: DiskSpace.Need
        let since: LoopInstant
        var isOver: Bool = false
    }

    private final class Stage: FetchStage, FailureStage, VerdictStage {
        private let shared: SpaceWaits
        private var waits: PageNotes<Wait> = PageNotes()
        private var hasWaits: Bool = false

        init(_ shared: SpaceWaits) { self.shared = shared }

        func prepare(_ attempt: Attempt) -> StageResult {
            hasWaits && waits[attempt.id]?.isOver == false ? .wait : .next
        }

        func wait(before attempt: Attempt) async -> Verdict? {
            guard let wait = waits[attempt.id], await !shared.space.fits(wait.need),
                let verdict = postpone(attempt, wait)
            else { return nil }
            attempt.host.spare()
            return verdict
        }

        func failed(_ failure: FetchFailure, _ attempt: Attempt) async -> Verdict? {
            guard let need = Self.need(of: attempt), attempt.page.request.isSafe,
                waits[attempt.id]?.isOver != true
            else { return nil }
            if !exchange(&hasWaits, with: true) {
                let message: String = "large bodies waited for space on the disk of \(need.directory)"
                attempt.services.count { $0.alert(attempt.url, .diskFull, message) }
            }
            return postpone(attempt, Wait(need: need, since: waits[attempt.id]?.since ?? .now()))
        }

        func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
            if case .commit = verdict { shared.space.noteProgress() }
            guard attempt.record.error == .tooLarge, let need = Self.need(of: attempt) else { return verdict }
            attempt.record.isTransient = true
            let isStored: Bool = shared.context.store != nil && attempt.canRetryLater
            attempt.gaps.add(
                CrawlWarning(
                    CrawlWarning.noSpaceCode, subject: need.directory, example: attempt.url.href,
                    remedy: isStored ? nil : "free some space or lower --disk-reserve, and crawl again"))
            return verdict
        }

        /// Nil if the wait is over.
        private func postpone(_ attempt: Attempt, _ wait: Wait) -> Verdict? {
            let now: LoopInstant = .now()
            let action: SpaceWaitMachine.Action = shared.machine.withLock { [space = shared.space] in
                $0.lacksSpace(since: wait.since, hasProgressed: space.takeProgress(), at: now)
            }
            waits[attempt.id] = Wait(need: wait.need, since: wait.since, isOver: action == .fail)
            guard case .measure(let afterMs) = action else { return nil }
            attempt.services.count { $0.trouble = "no space on the disk of \(wait.need.directory)" }
            return .putBack(until: now.advanced(byMs: afterMs))
        }

        private static func need(of attempt: Attempt) -> DiskSpace.Need? {
            attempt.saver?.notes.withLock { $0.need }
        }
    }

    private let context: FeatureContext
    private let space: DiskSpace
    private let machine: Mutex<SpaceWaitMachine>

    init(_ context: FeatureContext, _ space: DiskSpace) {
        self.context = context
        self.space = space
        machine = Mutex(SpaceWaitMachine(patienceMs: context.plan.configuration.crawler.patienceMs))
    }

    func addStages(to pipeline: Pipeline) {
        let stage = Stage(self)
        // A module's hooks must not take a wait for a request or a failure.
        pipeline.beforeFetch.insert(stage, at: 0)
        pipeline.failure.insert(stage, at: 0)
        pipeline.verdict.append(stage)
    }
}
