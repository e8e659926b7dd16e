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

    func follow() async throws {
        let signals = Signals { [id, attachCommand] _ in
            Terminal.printError("\ndetached: run \(id) continues on the node")
            Terminal.printError("follow it with: \(attachCommand)\nstop it with: mocra runs \(id) --stop")
            _exit(ExitError.interrupted)
        }
        defer { withExtendedLifetime(signals) {} }
        let record = try await waitForEnd()
        guard record.state != .failed, let summary = record.summary else {
            throw ExitError(ExitError.failed, "run \(id) failed: \(HumanText.printable(record.reason ?? ""))")
        }
        submission.report(summary)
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
    }

    private func waitForEnd() async throws -> RunRecord {
        let startedAt = LoopInstant.now()
        var shownAt = startedAt
        var previous: RunProgress?
        var told: Set<String> = []
        defer { if isLive { Terminal.clearLive() } }
        while true {
            let (record, answer) = try await read()
            if record.state.isOver { return record }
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

    private func read() async throws -> (RunRecord, NodeAnswer) {
        let deadline = LoopInstant.now().advanced(byMs: Self.patienceMs)
        while true {
            var status: Int?
            do {
                let response = try await address.answer("/runs/\(id)")
                status = response.status
                if status == 200 {
                    let decoder = JSONDecoder()
                    decoder.keyDecodingStrategy = .convertFromSnakeCase
                    let record = try decoder.decode(RunRecord.self, from: Data(response.bytes))
                    return (record, NodeAnswer(bytes: response.bytes))
                }
            } catch let error as ExitError where error.code == ExitError.failed {
                guard .now() < deadline else {
                    throw ExitError(
                        error.code, "\(error.message ?? ""); follow the run with: \(attachCommand)")
                }
            }
            // Asks once more for the node's own message.
            if let status, status < 500 && status != 429 || deadline < .now() {
                _ = try await address.ask("/runs/\(id)")
            }
            try await Task.sleep(for: .seconds(1))
        }
    }
}
