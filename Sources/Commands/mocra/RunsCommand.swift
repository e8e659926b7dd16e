import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct RunsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "runs", abstract: "List a node's runs, or show, stop, resume, cancel or delete one.",
        discussion: """
            Example: mocra runs --state running
            Example: mocra runs 0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d --stop
            """)

    @OptionGroup var node: NodeOptions
    @Argument(
        help: """
            Run ID. Except to cancel or delete, a unique name or start of an ID will do. If omitted, list \
            runs, newest first.
            """)
    var id: String?
    @Option(help: ArgumentHelp("Filter by state, such as running or failed.", valueName: "state"))
    var state: String?
    @Option(help: ArgumentHelp("Maximum number of runs to list.", valueName: "count"))
    var limit = 20
    @Flag(help: "Cancel the run permanently.")
    var cancel = false
    @Flag(
        help: """
            With --cancel, end a stream's run at once. Its tasks get no results. With --delete, also \
            delete undelivered items.
            """)
    var force: Bool = false
    @Flag(help: "Continue a run that has ended: one whose limit has been raised, for example.")
    var resume: Bool = false
    @Flag(help: "Stop the run, and wait for its last items. It is kept until it is deleted.")
    var stop: Bool = false
    @Flag(help: "Delete a run that has ended. Its queue and its log go, and its outputs stay.")
    var delete: Bool = false
    @Flag(help: "Delete the history and the schedule of the run's job. Its runs and outputs stay.")
    var deleteHistory: Bool = false
    @Flag(help: "Move a job to the cluster's shards. It must have ended on one node, and continues.")
    var move: Bool = false
    @Flag(help: "Print the job's options, without its secrets.")
    var job: Bool = false

    func run() async throws {
        let actions = [
            ("--cancel", cancel), ("--resume", resume), ("--stop", stop), ("--delete", delete),
            ("--move", move), ("--delete-history", deleteHistory),
            ("--job", job),
        ].filter(\.1).map(\.0)
        guard actions.count <= 1 else {
            throw ExitError(ExitError.wrongUse, "give either \(actions[0]) or \(actions[1])")
        }
        guard var id else {
            if let flag = actions.first { throw ExitError(ExitError.wrongUse, "\(flag) requires a run ID") }
            let answer = try await node.ask("/runs?limit=\(limit)" + (state.map { "&state=\($0)" } ?? ""))
            if node.json { return answer.printRaw() }
            for run in answer["runs"].list { print(Self.line(run)) }
            return
        }
        if stop || resume || move {
            id = try await node.address.latestRunID(of: id)
        } else if !cancel, !delete, !deleteHistory {
            id = try await node.address.runID(of: id)
        } else if UUIDv7(id) == nil {
            let whole = try await node.address.runID(of: id)
            throw ExitError(
                ExitError.wrongUse, "\(actions[0]) cannot be undone, so give the whole ID: \(whole)")
        }
        if job { return try await printJob(id) }
        guard !actions.isEmpty else { return try await show(id) }
        let outcome = try await act(on: &id)
        Terminal.printError("mocra: run \(id) \(outcome)")
    }

    /// Returns what has become of the run, which may be a later pass than the given one.
    private func act(on id: inout String) async throws -> String {
        let query = force ? "?force=true" : ""
        if cancel {
            _ = try await node.ask("/runs/\(id)/cancel" + query, method: "POST")
            return "cancelled"
        }
        if delete {
            let kept = try await node.address.ask("/runs/\(id)" + query, method: "DELETE", isSlow: true)[
                "kept"
            ].texts
            return "deleted"
                + (kept.isEmpty ? "" : "; its output files stay in \(kept.joined(separator: ", "))")
        }
        if deleteHistory {
            _ = try await node.address.ask("/jobs/\(id)/history", method: "DELETE", isSlow: true)
            return "belongs to a job whose history and schedule are now deleted"
        }
        if stop {
            _ = try await node.ask("/runs/\(id)/stop", method: "POST")
            // The next pass may have begun before the stop arrived.
            id = try await node.address.latestRunID(of: id)
            let state = try await waitForEnd(of: id)
            return state == "stopped"
                ? state : "is stopped, and had \(state == "limited" ? "reached a limit" : state)"
        }
        let path = move ? "/jobs/\(id)/move" : "/runs/\(id)/resume"
        for warning in try await node.address.ask(path, method: "POST", isSlow: true)["warnings"].texts {
            Terminal.printError("mocra: \(warning)")
        }
        return "resumed"
    }

    private func waitForEnd(of id: String) async throws -> String {
        var told: Set<String> = []
        let quietUntil = ContinuousClock.now + .seconds(5)
        while true {
            let run = try await node.ask("/runs/\(id)")
            if let state = run["state"].text, state != "queued", state != "running" { return state }
            if quietUntil < .now, let text = run["paused"].text ?? run["waits_for"].text,
                told.insert(text).inserted
            {
                Terminal.printError("mocra: the run waits: \(text)")
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    private func printJob(_ id: String) async throws {
        let response = try await node.address.answer("/jobs/\(id)")
        // Asks once more for the node's own message.
        if response.status != 200 { _ = try await node.ask("/jobs/\(id)") }
        print(String(decoding: response.bytes, as: UTF8.self))
    }

    private func show(_ id: String) async throws {
        let run = try await node.ask("/runs/\(id)")
        if node.json { return run.printRaw() }
        print(Self.line(run))
        let ledger = run["figures"]["ledger"]
        let columns = ["discovered", "done", "queued", "leased", "filtered", "dead"]
        print("  URLs     " + columns.map { "\($0) \(ledger[$0].count)" }.joined(separator: ", "))
        if run["is_scheduled"].count > 0,
            let time = try await node.ask("/jobs/\(id)/latest")["next_pass_at"].text
        {
            print("  next     \(time)")
        }
        if let advice = run["limit_advice"].text { print("  speed    \(advice)") }
        for notice in run["figures"]["notices"].texts { print("  note     \(notice)") }
        for fields in run["figures"]["warnings"].list {
            func text(_ name: String) -> String { fields[name].text ?? "" }
            let warning = CrawlWarning(
                code: text("code"), subject: text("subject"),
                severity: CrawlWarning.Severity(rawValue: text("severity")) ?? .warning,
                count: fields["count"].count,
                example: text("example"), cause: text("cause"), remedy: text("remedy"))
            print("  \(warning.summaryLine)")
        }
    }

    private static func line(_ run: NodeAnswer) -> String {
        let figures = run["figures"]
        let name =
            run["name"].text.map { HumanText.printable($0) } ?? run["modules"].texts.joined(separator: "+")
        var line = "\(run["id"].text ?? "")  \(run["state"].text ?? "")"
        if let paused = run["paused"].text { line += " (paused: \(paused))" }
        line +=
            "  \(name)  \(figures["pages"].count) pages,"
            + " \(figures["items"].count) items"
        if run["pass"].isObject { line += ", pass \(run["pass"]["number"].count)" }
        if let node = run["node"].text { line += " on \(node)" }
        let letters = run["dead_letters"].count
        if letters > 0 { line += ", \(letters) dead letter\(letters == 1 ? "" : "s")" }
        let warnings = figures["warnings"].list.count { $0["is_note"].count == 0 }
        if warnings > 0 { line += ", \(warnings) warning\(warnings == 1 ? "" : "s")" }
        let texts = [
            run["waits_for"].text.map { "waiting: " + $0 }, run["forecast"].text, run["reason"].text,
        ]
        if let text = texts.compactMap(\.self).first { line += "  \(text)" }
        return line
    }
}

extension NodeAddress {
    /// As `runID`, except that any pass of a job stands for its latest.
    func latestRunID(of text: String) async throws -> String {
        let id = try await runID(of: text)
        guard try await ask("/runs/\(id)")["pass"]["is_superseded"].count > 0 else { return id }
        return try await ask("/jobs/\(id)/latest")["run_id"].text ?? id
    }

    /// The id of the run that a user has given by its id, its name or the start of its id.
    func runID(of text: String) async throws -> String {
        if let id = UUIDv7(text) { return id.description }
        guard let segment = text.addingPercentEncoding(withAllowedCharacters: .alphanumerics), !text.isEmpty
        else { throw ExitError(ExitError.wrongUse, "give a run's ID or name") }
        return try await ask("/runs/\(segment)")["id"].text ?? segment
    }
}
