// `mocra status`, `modules`, `dispatch`, `pause`, `resume` and `top`, which call a node's API.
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
            ].map(TextTable.right).joined()
            let text = run["waits_for"].text ?? run["trouble"].text ?? run["forecast"].text
            let name = HumanText.printable(run["name"].text ?? run["modules"].text ?? "")
            lines.append(
                "\(numbers)  \(name)  \(text ?? run["limited_by"].text.map { "limited by \($0)" } ?? "")")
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
