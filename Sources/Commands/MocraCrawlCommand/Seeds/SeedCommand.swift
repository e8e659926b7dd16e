package import ArgumentParser
internal import Glibc
internal import MocraEngine

package struct SeedCommand: AsyncParsableCommand {
    package static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "seed", abstract: "Add seeds to a running or stopped crawl, or to a job.",
        discussion: """
            The seeds are stored in the crawl's state directory, and their hosts join its scope. A running \
            crawl queues them within a second, and a stopped one when it resumes.

            Example: mocra seed https://new.example.org/ other.example
            Example: mocra seed --from more.txt --state web
            Example: mocra seed new.example.org --run 0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d
            """)

    /// How long the command waits for a running crawl to queue the seeds.
    private static let patience: Duration = .seconds(10)

    @Argument(help: ArgumentHelp("Seed URLs or domains.", valueName: "url"))
    var urls: [String] = []
    @Option(
        help: ArgumentHelp(
            "Seed list, as for mocra crawl, or - for standard input. Repeatable.", valueName: "file"))
    var from: [String] = []
    @Option(help: ArgumentHelp("The list's column with the URLs, as for mocra crawl.", valueName: "name"))
    var urlColumn: String?
    @Option(help: ArgumentHelp("The list's character encoding, as for mocra crawl.", valueName: "name"))
    var encoding: String?
    @Option(
        help: ArgumentHelp(
            "Crawl state directory (default: the only crawl in .mocra).", valueName: "directory"))
    var state: String?

    @Option(name: .customLong("run"), help: ArgumentHelp("Add them to this job on a node.", valueName: "id"))
    var runID: String?
    @Option(help: ArgumentHelp("With --run, the node's API (default: $MOCRA_API).", valueName: "url"))
    var api: String?
    @Option(
        help: ArgumentHelp(
            "With --run, the file with an API key of the role jobs (default: $MOCRA_API_KEY_FILE).",
            valueName: "file"))
    var keyFile: String?

    package init() {}

    package func validate() throws {
        guard runID == nil ? api == nil && keyFile == nil : state == nil else {
            throw ValidationError("give --state for a crawl, or --run with --api and --key-file for a job")
        }
    }

    package func run() async throws {
        if let runID {
            guard !urls.isEmpty || !from.isEmpty else { throw Self.noSeeds }
            return try await JobSubmission.add(
                CrawlJob(urls: urls, from: from, urlColumn: urlColumn, encoding: encoding), to: runID,
                api: api, keyFile: keyFile)
        }
        let path = try StatePath.find(state)
        do {
            let plan = try Self.plan(in: path)
            var list = try StartList(
                urls: urls, from: from, column: urlColumn, encoding: encoding, isList: false,
                isPersistent: true)
            let (addition, count) = try store(&list, in: path)
            let seeds = HumanText.count(count, "seed")
            let deadline = ContinuousClock.now + Self.patience
            var isRunning = Self.isInUse(path)
            while isRunning, addition.isWaiting, plan.takesSeedsWhileRunning, .now < deadline {
                try await Task.sleep(for: .milliseconds(50))
                isRunning = Self.isInUse(path)
            }
            let when =
                !isRunning
                ? "to crawl them, run"
                : plan.takesSeedsWhileRunning
                    ? "the crawl has not queued them all yet, so if it ends first, run"
                    : "a crawl with --cookie takes them only at its start, so stop it and run"
            Terminal.printError(
                addition.isWaiting
                    ? "mocra: stored \(seeds); \(when): mocra crawl --resume \(path)"
                    : "mocra: the crawl has taken \(seeds)")
            if let lost = list.unreadable { throw ExitError(ExitError.deadLetters, "\(lost.warning)") }
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        }
    }

    private static var noSeeds: ExitError {
        ExitError(ExitError.wrongUse, "no seed to add: pass a URL, or a list with --from FILE")
    }

    /// Refuses a crawl that would never take the seeds.
    private static func plan(in path: String) throws -> CrawlPlan {
        let top = CrawlOverrides(state: path).directory
        guard unsafe access(top + "/schedules.json", F_OK) != 0 else {
            throw ExitError(
                ExitError.wrongUse,
                "\(top) holds a schedule: edit its --from list, which each run reads again")
        }
        guard let plan = try CrawlState.plan(in: path) else {
            throw ExitError(
                ExitError.wrongUse,
                "\(path) holds no crawl of mocra crawl: add URLs to a node through its API")
        }
        if let refusal = plan.seedRefusal {
            throw ExitError(ExitError.wrongUse, "the crawl in \(path) \(refusal)")
        }
        guard try MoveRecord(in: path) == nil else {
            throw ExitError(
                ExitError.wrongUse, "the crawl in \(path) has moved to a node: name its run with --run ID")
        }
        try DataDirectory.unlock(path)
        return plan
    }

    private func store(_ list: inout StartList, in path: String) throws
        -> (addition: SeedInbox.Addition, count: Int)
    {
        guard !list.seeds.isEmpty else { throw Self.noSeeds }
        let stored = try SeedInbox(state: path).add { writer in
            for seed in list.seeds { try writer.append(seed) }
            try list.readRest { try writer.append($0) }
        }
        if list.takeRanks() != nil {
            Terminal.printError(
                "mocra: warning: the list's ranks are ignored; to replace the crawl's ranks, pass it to"
                    + " mocra crawl --resume \(path) --from FILE")
        }
        return stored
    }

    /// Whether a crawl holds the directory's lock.
    private static func isInUse(_ path: String) -> Bool {
        let lock = unsafe open(path + "/lock", O_RDONLY | O_CLOEXEC)
        guard lock >= 0 else { return false }
        defer { close(lock) }
        return flock(lock, LOCK_SH | LOCK_NB) != 0
    }
}
