// `mocra dlq …`: the dead letters of a persistent crawl, or of a node through its API. A crawl's can be read
// while it runs, but changed only while it is stopped.
import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct DeadLetterCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dlq",
        abstract: "Inspect and manage the dead-letter queue.",
        discussion: """
            A dead letter records a page or step input that failed permanently, with everything needed to \
            retry it. These commands work on a persistent crawl or, with --api, on all runs of a node. \
            Stop a crawl before changing its dead letters.

            Example: mocra dlq ls --kind http_503
            Example: mocra dlq requeue --all && mocra crawl --resume .mocra/docs.example.org
            Example: mocra dlq requeue --kind http_503 --api http://127.0.0.1:8080 --key-file keys
            """,
        subcommands: [List.self, Show.self, Requeue.self, Remove.self, Export.self, Import.self],
        defaultSubcommand: List.self)
}

/// The options that select a crawl or a node, and filter its dead letters.
struct DeadLetterSelection: ParsableArguments {
    @OptionGroup var crawl: KeptCrawl
    @OptionGroup(title: "Node connection") var node: NodeAddress
    @Option(help: ArgumentHelp("Filter by error kind, such as http_503.", valueName: "kind"))
    var kind: String?
    @Option(help: ArgumentHelp("Filter by host.", valueName: "host"))
    var host: String?
    @Option(help: ArgumentHelp("Filter by module.", valueName: "module"))
    var module: String?
    @Option(help: ArgumentHelp("Maximum number of dead letters, newest first.", valueName: "count"))
    var limit: Int?

    var hasFilter: Bool { kind != nil || host != nil || module != nil || limit != nil }

    mutating func validate() throws {
        guard let kind, ErrorKind(rawValue: kind) == nil else { return }
        let known = ErrorKind.allCases.map(\.rawValue)
        throw ValidationError(
            "--kind: found \(kind.debugDescription), accepted: \(known.joined(separator: ", "))")
    }

    /// A client for the selected node; nil if a crawl's directory is selected.
    var letters: NodeDeadLetterClient? {
        crawl.state == nil && node.isGiven ? NodeDeadLetterClient(selection: self) : nil
    }

    /// Refuses a node for commands without an API route, which would otherwise act on a local crawl.
    func checkIsDirectory() throws {
        guard letters != nil else { return }
        throw ExitError(
            ExitError.wrongUse,
            "export and import do not use the API: select a node's run with --state DATA_DIR/runs/ID")
    }

    /// Requires either ids, or `--all` or a filter.
    func checkChoice(_ ids: [String], all: Bool) throws {
        if ids.isEmpty {
            guard all || hasFilter else {
                throw ExitError(
                    ExitError.wrongUse, "no dead letters selected: specify IDs, a filter or --all")
            }
        } else {
            guard !all, !hasFilter else {
                throw ExitError(
                    ExitError.wrongUse, "dead letter IDs cannot be combined with --all or a filter")
            }
        }
    }

    var filter: DeadLetter.Filter {
        var filter = DeadLetter.Filter()
        filter.kind = kind
        filter.host = host
        filter.module = module
        filter.limit = limit
        return filter
    }

    static func identifier(_ text: String) throws -> UUIDv7 {
        guard let id = UUIDv7(text) else {
            throw ExitError(
                ExitError.wrongUse,
                "\(text.debugDescription) is not a dead letter ID: list IDs with `mocra dlq ls`")
        }
        return id
    }

    /// The given ids, or those of all dead letters that match the filter.
    func chosen(_ ids: [String], all: Bool, of run: StoredRun) throws -> [UUIDv7] {
        try checkChoice(ids, all: all)
        if !ids.isEmpty { return try ids.map { try Self.identifier($0) } }
        return try run.letters.list(filter).compactMap { entry in
            if case .letter(let letter) = entry { return letter.id }
            return nil
        }
    }
}

extension DeadLetterCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List dead letters, newest first.",
            discussion: "Example: mocra dlq ls --kind parse --limit 20")

        @OptionGroup var selection: DeadLetterSelection
        @Flag(help: "Print one JSON object per line.")
        var json = false

        func run() async throws {
            if let node = selection.letters { return try await node.list(json: json) }
            try await selection.crawl.open { run in
                var count = 0
                for entry in try run.letters.list(selection.filter) {
                    count += 1
                    switch entry {
                    case .letter(let letter):
                        print(json ? letter.json() : letter.line())
                    case .damaged(let key, let reason):
                        Terminal.printError("mocra: dead letter \(key) cannot be read: \(reason)")
                    }
                }
                if count == 0, !json { Terminal.printError("no dead letters") }
            }
        }
    }

    struct Show: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show", abstract: "Show a dead letter and its attempts.",
            discussion: "Example: mocra dlq show 0193b2c4-…")

        @OptionGroup var selection: DeadLetterSelection
        @Argument(help: "Dead letter ID, from `mocra dlq ls`.")
        var id: String
        @Flag(help: "Print the full record as JSON.")
        var json = false

        func run() async throws {
            let id = try DeadLetterSelection.identifier(self.id)
            if let node = selection.letters { return try await node.show(id) }
            try await selection.crawl.open { run in
                guard let letter = try run.letters.letter(id) else {
                    throw ExitError(
                        ExitError.failed, "dead letter \(id) not found: list IDs with `mocra dlq ls`")
                }
                print(json ? letter.json() : letter.text())
            }
        }
    }

    struct Requeue: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "requeue", abstract: "Requeue dead letters, each exactly once.",
            discussion: "Example: mocra dlq requeue --kind http_503")

        @OptionGroup var selection: DeadLetterSelection
        @Argument(help: "Dead letter IDs, from `mocra dlq ls`.")
        var ids: [String] = []
        @Flag(help: "Requeue all dead letters.")
        var all = false

        func run() async throws {
            if let node = selection.letters { return try await node.requeue(ids, all: all) }
            let path = try StatePath.find(selection.crawl.state)
            try await selection.crawl.open(changing: true) { run in
                let ids = try selection.chosen(ids, all: all, of: run)
                // Marked unfinished first, so that a crash cannot leave a finished crawl with queued pages.
                let state = try CrawlState(path)
                let plan = try state.plan()
                if var open = plan {
                    open.isFinished = false
                    try state.write(open)
                }
                let change = try await run.requeue(ids)
                if change.done.isEmpty, let plan { try state.write(plan) }
                Terminal.printError(
                    "\(change.done.count) requeued, \(change.gone.count) not found; resume with: mocra"
                        + " crawl --resume \(path)")
                if !change.gone.isEmpty { throw ExitError(ExitError.failed) }
            }
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm", abstract: "Delete dead letters without retrying them.",
            discussion: "Example: mocra dlq rm --host gone.example.org")

        @OptionGroup var selection: DeadLetterSelection
        @Argument(help: "Dead letter IDs, from `mocra dlq ls`.")
        var ids: [String] = []
        @Flag(help: "Delete all dead letters.")
        var all = false

        func run() async throws {
            if let node = selection.letters { return try await node.remove(ids, all: all) }
            try await selection.crawl.open(changing: true) { run in
                let ids = try selection.chosen(ids, all: all, of: run)
                let change = try await run.remove(ids)
                Terminal.printError("\(change.done.count) removed, \(change.gone.count) not found")
                if !change.gone.isEmpty { throw ExitError(ExitError.failed) }
            }
        }
    }

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Write dead letters to standard output as JSON Lines.",
            discussion: "Example: mocra dlq export > letters.jsonl")

        @OptionGroup var selection: DeadLetterSelection
        @Flag(help: "Write MessagePack instead of JSON Lines.")
        var messagepack = false

        func run() async throws {
            try selection.checkIsDirectory()
            try await selection.crawl.open { run in
                let codec: EnvelopeCodec = messagepack ? .messagePack : .json
                let result = try run.letters.export(selection.filter, codec) { record in
                    try StandardOutput.write(record)
                }
                for damaged in result.damaged { Terminal.printError("mocra: not exported: \(damaged)") }
                Terminal.printError("\(result.written) exported")
                if !result.damaged.isEmpty { throw ExitError(ExitError.failed) }
            }
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import", abstract: "Import dead letters written by `mocra dlq export`.",
            discussion: """
                Existing dead letters are unchanged. An invalid record stops the import unless --skip is \
                set.

                Example: mocra dlq import letters.jsonl --state .mocra/docs.example.org
                """)

        @OptionGroup var selection: DeadLetterSelection
        @Argument(help: "File to import, or - for standard input.")
        var file: String
        @Flag(help: "Skip invalid records and continue.")
        var skip = false

        func run() async throws {
            try selection.checkIsDirectory()
            let handle: FileHandle
            if file == "-" {
                handle = FileHandle.standardInput
            } else if let opened = FileHandle(forReadingAtPath: file) {
                handle = opened
            } else {
                throw ExitError(
                    ExitError.wrongUse, "\(file) cannot be read: \(unsafe String(cString: strerror(errno)))")
            }
            try await selection.crawl.open(changing: true) { run in
                let result = try await run.importDeadLetters(skip ? .skip : .refuse) {
                    guard let data = try handle.read(upToCount: 1 << 20), !data.isEmpty else { return nil }
                    return Array(data)
                }
                for fault in result.faults {
                    Terminal.printError("mocra: \(file), record \(fault.number): \(fault.reason)")
                }
                Terminal.printError("\(result.added) imported, \(result.present) already present")
                if !result.faults.isEmpty { throw ExitError(ExitError.failed) }
            }
        }
    }
}

extension DeadLetter {
    /// One line: id, kind, attempts, URL and error.
    func line() -> String {
        "\(id)  \(kind)  \(message.attempts)×  \(subject)  \(summary)"
    }

    /// The first line of the error. A traceback may follow it.
    private var summary: Substring { message.text.prefix { $0 != "\n" } }

    /// The URL or the step input that failed.
    private var subject: String {
        message.url.isEmpty ? "input to step \(carrier.node)" : message.url
    }

    func json() -> String {
        String(decoding: record(.json), as: UTF8.self).trimmingCharacters(in: .newlines)
    }

    /// A readable report of several lines.
    func text() -> String {
        let version = carrier.moduleVersion > 0 ? " \(carrier.moduleVersion)" : ""
        var lines = [
            "\(id)", "  url       \(subject)",
            "  module    \(carrier.module)\(version), step \(carrier.node)",
            "  error     \(kind) (\(message.reason)): \(summary)",
        ]
        lines += message.text.split(separator: "\n").dropFirst().map { "            \($0)" }
        if !message.parent.isEmpty { lines.append("  found on  \(message.parent)") }
        if !message.nodeID.isEmpty { lines.append("  machine   \(message.nodeID)") }
        for attempt in message.history {
            let moment = WallClockInstant(milliseconds: Int64(clamping: attempt.time))
            let status = attempt.status > 0 ? "status \(attempt.status)" : "no response"
            lines.append("  \(moment)  \(status) \(attempt.error) \(attempt.text.prefix { $0 != "\n" })")
        }
        for cause in message.causes { lines.append("  caused by \(cause)") }
        return lines.map { HumanText.printable($0, charactersMax: 4_000) }.joined(separator: "\n")
    }
}
