internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import MocraNode

/// Shows a node's run as `mocra crawl` shows its own: the progress, the summary and the exit code.
struct RunFollower {
    /// How long the node may be unreachable, as during its restart.
    private static let patienceMs: Int = 120_000
    private static let lineMs: Int = 5_000

    private let id: String
    private let address: NodeAddress
    private let submission: JobSubmission

    init(_ id: String, _ address: NodeAddress, _ submission: JobSubmission) {
        self.id = id
        self.address = address
        self.submission = submission
    }

    private var attachCommand: String {
        "mocra crawl --submit \(Redaction.text(submission.api ?? ""))"
            + (submission.keyFile.map { " --key-file \($0)" } ?? "") + " --attach \(id)"
    }

    /// Returns the next pass, if the run's job has a schedule.
    func follow() async throws -> String? {
        let signals = Signals { [id, attachCommand] _ in
            Terminal.printError("\ndetached: run \(id) continues on the node")
            Terminal.printError("follow it with: \(attachCommand)\nstop it with: mocra runs \(id) --stop")
            _exit(ExitError.interrupted)
        }
        defer { withExtendedLifetime(signals) {} }
        let (record, isScheduled) = try await waitForEnd()
        let summary: RunSummary? = record.state == .failed ? nil : record.summary
        let failure = "run \(id) failed: \(HumanText.printable(record.reason ?? ""))"
        if let summary { submission.report(summary) }
        if isScheduled {
            if summary == nil { Terminal.printError("mocra: \(failure)") }
            return try await waitForNextPass()
        }
        guard let summary else { throw ExitError(ExitError.failed, failure) }
        if !submission.isQuiet, !summary.hasOnlyWasteLeft, case .limited(let limit) = summary.outcome {
            let more =
                switch limit {
                case .maxPages: "--max-pages \(2 * summary.pages)"
                case .maxTime: "--max-time TIME"
                default: "--set KEY=VALUE"
                }
            Terminal.printError("continue with: \(attachCommand) \(more)")
        }
        if !submission.isQuiet, record.state == .stopped {
            Terminal.printError("continue with: mocra runs \(id) --resume")
        }
        let code = summary.exitCode(summary.exitCode, isStrict: submission.isStrict)
        if code != ExitError.done { throw ExitError(code) }
        return nil
    }

    private func waitForNextPass() async throws -> String {
        var told: String?
        while true {
            let latest = try await read("/jobs/\(id)/latest")
            if let run = latest["run_id"].text, run != id { return run }
            guard let time = latest["next_pass_at"].text else {
                throw ExitError(ExitError.interrupted, "the job's schedule has stopped")
            }
            if exchange(&told, with: time) != time, !submission.isQuiet {
                Terminal.printError("mocra: the next pass is at \(time)")
            }
            try await Task.sleep(for: .milliseconds(500))
        }
    }

    private func waitForEnd() async throws -> (RunRecord, isScheduled: Bool) {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let startedAt = LoopInstant.now()
        var shownAt = startedAt
        var previous: RunProgress?
        var told: Set<String> = []
        defer { if isLive { Terminal.clearLive() } }
        while true {
            let answer = try await read("/runs/\(id)")
            let record = try decoder.decode(RunRecord.self, from: Data(answer.bytes))
            if record.state.isOver {
                // A schedule may have started the next pass already.
                let isPass = answer["pass"].isObject
                return (
                    record, try await isPass ? read("/jobs/\(id)/latest")["is_scheduled"].count > 0 : false
                )
            }
            // A new run waits for a moment in any case.
            let elapsedMs = startedAt.milliseconds(to: .now())
            let waits = elapsedMs < Self.lineMs ? [] : ["paused", "waits_for", "reason"]
            let losses = (record.figures.warnings ?? []).filter {
                ["output_missing", "not_sharded"].contains($0.code)
            }
            for text in waits.compactMap({ answer[$0].text.map { "the run waits: \($0)" } })
                + losses.map({ "warning: \($0)" }) where told.insert(text).inserted
            {
                if isLive { Terminal.clearLive() }
                Terminal.printError("mocra: \(text)")
            }
            if let progress = record.summary?.progress, !submission.isQuiet {
                let isDue = shownAt.milliseconds(to: .now()) >= Self.lineMs
                if isLive {
                    Terminal.showLive(
                        ProgressLine.terminal(progress, previous: previous, columns: Terminal.columns - 1))
                } else if isDue {
                    Terminal.printError(ProgressLine.plain(progress, previous: previous))
                }
                if isDue { (shownAt, previous) = (.now(), progress) }
            }
            try await Task.sleep(for: .milliseconds(min(1_000, 50 + elapsedMs / 8)))
        }
    }

    private var isLive: Bool { Terminal.isInteractive && !submission.isQuiet }

    private func read(_ path: String) async throws -> NodeAnswer {
        let deadline = LoopInstant.now().advanced(byMs: Self.patienceMs)
        while true {
            var status: Int?
            do {
                let response = try await address.answer(path)
                status = response.status
                if status == 200 { return NodeAnswer(bytes: response.bytes) }
            } catch let error as ExitError where error.code == ExitError.failed {
                guard .now() < deadline else {
                    throw ExitError(
                        error.code, "\(error.message ?? ""); follow the run with: \(attachCommand)")
                }
            }
            // Asks once more for the node's own message.
            if let status, status < 500 && status != 429 || deadline < .now() {
                _ = try await address.ask(path)
            }
            try await Task.sleep(for: .seconds(1))
        }
    }
}
