// `mocra status`, `modules`, `runs`, `dispatch`, `pause`, `resume` and `top`, which call a node's API.
import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine

struct StatusCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Show a node's health and activity.",
        discussion: "Example: mocra status --api http://127.0.0.1:8080 --key-file keys")

    @OptionGroup var node: NodeOptions

    func run() async throws {
        let answer = try await node.ask("/status")
        if node.json { return answer.printRaw() }
        let (name, machine) = (answer["name"].text ?? "", answer["node_id"].text ?? "")
        print("\(name) on \(machine), mocra \(answer["version"].text ?? "")")
        // Both routes put their details in a 503 response, which `ask` would throw.
        let ready = NodeAnswer(bytes: try await node.address.answer("/ready").bytes)
        let health = NodeAnswer(bytes: try await node.address.answer("/health").bytes)
        print("state    \(ready["status"].text ?? ""), \(health["status"].text ?? "")")
        for part in health["components"].names {
            if let error = health["components"][part]["error"].text { print("error    \(part): \(error)") }
        }
        if answer["raft"].isObject {
            let (raft, leader) = (answer["raft"], answer["raft"]["leader"].text ?? "none")
            print("cluster  \(raft["role"].text ?? ""), \(raft["nodes"].list.count) nodes, leader: \(leader)")
        }
        print("runs     \(answer["running"].count) running, \(answer["waiting"].count) waiting")
        print("speed    \(answer["pages_per_second"].rate) pages/s")
        let paused = answer["paused"].texts
        for scope in paused { print("paused   \(scope): mocra resume\(scope == "node" ? "" : " " + scope)") }
    }
}

struct ModulesCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "modules", abstract: "List a node's modules and their schedules.",
        discussion: "Example: mocra modules")

    @OptionGroup var node: NodeOptions

    func run() async throws {
        let answer = try await node.ask("/modules")
        if node.json { return answer.printRaw() }
        for module in answer["modules"].list {
            var line = "\(module["name"].text ?? "") \(module["version"].count)"
            if let cron = module["cron"].text { line += "  \(cron)" }
            if let next = module["next"].text { line += ", next \(next)" }
            if module["active_runs"].count > 0 { line += "  runs: \(module["active_runs"].count)" }
            if module["paused"].number != 0 { line += "  paused" }
            print(line)
        }
    }
}

struct RunsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "runs", abstract: "List a node's runs, or show, cancel or resume one.",
        discussion: """
            Example: mocra runs --state running
            Example: mocra runs 0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "Run ID. If omitted, list runs, newest first.")
    var id: String?
    @Option(help: ArgumentHelp("Filter by state, such as running or failed.", valueName: "state"))
    var state: String?
    @Option(help: ArgumentHelp("Maximum number of runs to list.", valueName: "count"))
    var limit = 20
    @Flag(help: "Cancel the run permanently.")
    var cancel = false
    @Flag(help: "With --cancel, end a stream's run at once, without results for its tasks.")
    var force: Bool = false
    @Flag(help: "Continue a run that has ended, such as one whose limit has been raised.")
    var resume: Bool = false

    func run() async throws {
        guard !cancel || !resume else {
            throw ExitError(ExitError.wrongUse, "give either --cancel or --resume")
        }
        guard let id else {
            guard !cancel, !resume else {
                throw ExitError(ExitError.wrongUse, "--\(cancel ? "cancel" : "resume") requires a run ID")
            }
            let answer = try await node.ask("/runs?limit=\(limit)" + (state.map { "&state=\($0)" } ?? ""))
            if node.json { return answer.printRaw() }
            for run in answer["runs"].list { print(Self.line(run)) }
            return
        }
        if cancel {
            _ = try await node.ask("/runs/\(id)/cancel" + (force ? "?force=true" : ""), method: "POST")
            return Terminal.printError("mocra: run \(id) cancelled")
        }
        if resume {
            _ = try await node.ask("/runs/\(id)/resume", method: "POST")
            return Terminal.printError("mocra: run \(id) resumed")
        }
        let run = try await node.ask("/runs/\(id)")
        if node.json { return run.printRaw() }
        print(Self.line(run))
        let ledger = run["figures"]["ledger"]
        let columns = ["discovered", "done", "queued", "leased", "filtered", "dead"]
        print("  URLs     " + columns.map { "\($0) \(ledger[$0].count)" }.joined(separator: ", "))
        for notice in run["figures"]["notices"].texts { print("  note     \(notice)") }
        for fields in run["figures"]["warnings"].list {
            func text(_ name: String) -> String { fields[name].text ?? "" }
            let warning = CrawlWarning(
                code: text("code"), subject: text("subject"), count: fields["count"].count,
                example: text("example"), cause: text("cause"), remedy: text("remedy"))
            print("  warning  \(warning)")
        }
    }

    private static func line(_ run: NodeAnswer) -> String {
        let figures = run["figures"]
        var line = "\(run["id"].text ?? "")  \(run["state"].text ?? "")"
        if let paused = run["paused"].text { line += " (paused: \(paused))" }
        line +=
            "  \(run["modules"].texts.joined(separator: "+"))  \(figures["pages"].count) pages,"
            + " \(figures["items"].count) items"
        if let node = run["node"].text { line += " on \(node)" }
        let letters = run["dead_letters"].count
        if letters > 0 { line += ", \(letters) dead letter\(letters == 1 ? "" : "s")" }
        let warnings = figures["warnings"].list.count
        if warnings > 0 { line += ", \(warnings) warning\(warnings == 1 ? "" : "s")" }
        let texts = [
            run["waits_for"].text.map { "waiting: " + $0 }, run["forecast"].text, run["reason"].text,
        ]
        if let text = texts.compactMap(\.self).first { line += "  \(text)" }
        return line
    }
}

struct DispatchCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dispatch", abstract: "Submit a run to a node and print its ID.",
        discussion: """
            Example: mocra dispatch books
            Example: mocra dispatch books --idempotency-key "books $(date +%F)"
            Example: mocra dispatch books --seed https://books.example/poetry
            Example: mocra dispatch shop --step product --input '{"id": 7}'
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "Modules to run together in one run.")
    var modules: [String]
    @Option(help: "Account name for the run.")
    var account: String?
    @Option(help: "Platform name for the run.")
    var platform: String?
    @Option(parsing: .unconditional, help: "Run priority; higher values start first.")
    var priority = 0
    @Option(
        help: ArgumentHelp("Deduplicate submissions: the same key returns the same run.", valueName: "key"))
    var idempotencyKey: String?
    @Option(
        name: .customLong("seed"),
        help: ArgumentHelp("Crawl this URL instead of the module's seed URLs. Repeatable.", valueName: "url"))
    var seeds: [String] = []
    @Option(
        help: ArgumentHelp("Step that gets the seeds or the input (default: the first).", valueName: "key"))
    var step: String?
    @Option(parsing: .unconditional, help: ArgumentHelp("Input for the step.", valueName: "json"))
    var input: String?

    func run() async throws {
        var body: [String: Any] = ["module": modules, "priority": priority]
        if !seeds.isEmpty { body["seeds"] = seeds }
        body["step"] = step
        if let input {
            guard
                let value = try? JSONSerialization.jsonObject(
                    with: Data(input.utf8), options: .fragmentsAllowed)
            else {
                throw ExitError(ExitError.wrongUse, "--input is not valid JSON; for example '{\"id\": 7}'")
            }
            body["input"] = value
        }
        body["account"] = account
        body["platform"] = platform
        body["idempotency_key"] = idempotencyKey
        let answer = try await node.ask("/tasks/dispatch", method: "POST", body: body)
        if node.json { return answer.printRaw() }
        print(answer["run_id"].text ?? "")
    }
}

struct PauseCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause", abstract: "Pause a node's runs.",
        discussion: """
            The pause persists across restarts until `mocra resume`.

            Example: mocra pause module:books
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "What to pause: node, namespace (every node of a cluster) or module:NAME.")
    var scope = "node"

    func run() async throws {
        _ = try await node.ask("/control/pause", method: "POST", body: ["scope": scope])
        Terminal.printError("mocra: paused: \(scope)")
    }
}

struct ResumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume", abstract: "Resume a node's paused runs.", discussion: "Example: mocra resume")

    @OptionGroup var node: NodeOptions
    @Argument(help: "What to resume: node, namespace or module:NAME.")
    var scope = "node"

    func run() async throws {
        let answer = try await node.ask("/control/resume", method: "POST", body: ["scope": scope])
        let left = answer["paused"].texts.joined(separator: ", ")
        Terminal.printError("mocra: resumed: \(scope)" + (left.isEmpty ? "" : "; still paused: \(left)"))
    }
}

struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top", abstract: "Show live statistics for a node's runs.",
        discussion: """
            Refreshes every second. Press Ctrl-C to quit.

            Example: mocra top
            """)

    @OptionGroup var node: NodeOptions
    @Flag(help: "Print one snapshot and exit.")
    var once = false

    func run() async throws {
        while true {
            let view = try await node.ask("/observability/engine")
            if node.json { view.printRaw() } else { show(view) }
            if once { return }
            try await Task.sleep(for: .seconds(1))
        }
    }

    private func show(_ view: NodeAnswer) {
        var lines = [
            "\(view["name"].text ?? "")  \(view["pages"].count) pages, \(view["pages_per_second"].rate)"
                + " pages/s, dead letters: \(view["dead_letters"].count)"
        ]
        let paused = view["paused"].texts
        if !paused.isEmpty { lines.append("paused: \(paused.joined(separator: ", "))") }
        lines.append("PAGES/S     PAGES     ITEMS    QUEUED  ACTIVE  MODULE")
        for run in view["runs"].list {
            let numbers = [
                (run["pages_per_second"].rate, 7), ("\(run["pages"].count)", 10),
                ("\(run["items"].count)", 10), ("\(run["queued"].count)", 10),
                ("\(run["in_flight"].count)", 8),
            ].map { String(repeating: " ", count: max(0, $1 - $0.count)) + $0 }.joined()
            let text = run["waits_for"].text ?? run["trouble"].text ?? run["forecast"].text ?? ""
            lines.append("\(numbers)  \(run["modules"].text ?? "")  \(text)")
        }
        for host in view["slowest_hosts"].list.prefix(5) {
            lines.append("  \(host["mean_ms"].count) ms  \(host["host"].text ?? "")")
        }
        // Moves the cursor home and clears the screen.
        let start = isatty(STDOUT_FILENO) == 1 && !once ? "\u{1b}[H\u{1b}[J" : ""
        print(start + lines.joined(separator: "\n"))
        fflush(nil)
    }
}

extension NodeAnswer {
    fileprivate var rate: String { number.formatted(.number.precision(.fractionLength(1))) }
}
