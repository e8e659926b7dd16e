// `mocra suspensions …`: the inputs of a persistent crawl that wait for approval.
import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct SuspensionCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "suspensions",
        abstract: "Review workflow inputs that await approval.",
        discussion: """
            A module can suspend an input until someone approves it, for example before placing an order, \
            logging in or crawling a new site. Approved inputs are processed when the crawl resumes.

            Example: mocra suspensions ls
            Example: mocra suspensions approve 3 4 && mocra crawl --resume .mocra/shop
            """,
        subcommands: [List.self, Approve.self, Reject.self, Escalate.self], defaultSubcommand: List.self)
}

extension SuspensionCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List suspended inputs, oldest first.",
            discussion: "Example: mocra suspensions ls --json")

        @OptionGroup var crawl: KeptCrawl
        @Flag(help: "Print one JSON object per line.")
        var json = false

        func run() async throws {
            try await crawl.open { run in
                let all = try run.suspensions()
                for suspension in all { print(json ? suspension.json() : suspension.text()) }
                if all.isEmpty, !json { Terminal.printError("no inputs are awaiting approval") }
            }
        }
    }

    struct Approve: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "approve", abstract: "Approve suspended inputs.",
            discussion: "Example: mocra suspensions approve 3 4")

        @OptionGroup var choice: SuspensionChoice

        func run() async throws { try await choice.decide(.approve) }
    }

    struct Reject: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "reject", abstract: "Discard suspended inputs and count them as rejected.",
            discussion: "Example: mocra suspensions reject --all")

        @OptionGroup var choice: SuspensionChoice

        func run() async throws { try await choice.decide(.reject) }
    }

    struct Escalate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "escalate",
            abstract: "Mark inputs as escalated and remove their timeout.",
            discussion: "Example: mocra suspensions escalate 3")

        @OptionGroup var choice: SuspensionChoice

        func run() async throws { try await choice.decide(.escalate) }
    }
}

/// The options that select the inputs to decide on.
struct SuspensionChoice: ParsableArguments {
    @OptionGroup var crawl: KeptCrawl
    @Argument(help: "Suspension IDs, from `mocra suspensions ls`.")
    var ids: [Int] = []
    @Flag(help: "Select all suspended inputs.")
    var all = false

    func decide(_ decision: Decision) async throws {
        guard all != !ids.isEmpty else {
            throw ExitError(ExitError.wrongUse, "specify either suspension IDs or --all")
        }
        let path = try StatePath.find(crawl.state)
        try await crawl.open(changing: true) { run in
            let ids = all ? try run.suspensions().map(\.id) : ids
            let done = try await run.decide(ids, decision)
            let gone = ids.filter { !done.contains($0) }
            let way = decision == .escalate ? "" : "; resume with: mocra crawl --resume \(path)"
            Terminal.printError(
                "\(decision.rawValue): \(done.count) of \(ids.count)\(done.isEmpty ? "" : way)")
            guard gone.isEmpty else {
                let list = gone.map(String.init).joined(separator: ", ")
                throw ExitError(ExitError.failed, "suspensions not found: \(list)")
            }
        }
    }
}

extension Suspension {
    /// A readable report of several lines.
    fileprivate func text() -> String {
        var lines = ["\(id)  \(approval.reason)\(isEscalated ? "  (escalated)" : "")"]
        for (name, value) in approval.facts.sorted(by: { $0.key < $1.key }) {
            lines.append("   \(name): \(value)")
        }
        lines.append("   module \(module), step \(node), since \(since)")
        if let page { lines.append("   from \(page)") }
        if let until { lines.append("   \(approval.timeoutDecision.rawValue) at \(until)") }
        return lines.map { HumanText.printable($0, charactersMax: 4_000) }.joined(separator: "\n")
    }

    fileprivate func json() -> String {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("id", id)
        writer.field("reason", approval.reason)
        writer.key("facts")
        writer.beginObject()
        for (name, value) in approval.facts.sorted(by: { $0.key < $1.key }) { writer.field(name, value) }
        writer.endObject()
        writer.field("module", module)
        writer.field("node", node)
        writer.field("page", page?.href ?? "")
        writer.field("since", since.description)
        if let until {
            writer.field("until", until.description)
            writer.field("then", approval.timeoutDecision.rawValue)
        }
        writer.field("escalated", isEscalated)
        writer.endObject()
        return String(decoding: writer.bytes, as: UTF8.self)
    }
}
