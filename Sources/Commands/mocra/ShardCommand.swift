import ArgumentParser
internal import MocraBackup
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct ShardCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shard",
        abstract: "Export, drop and import the store shards of a crawl's state.",
        discussion: """
            A crawl's domains hash to 256 store shards. While one is dropped, the crawl continues on the \
            others and stores new links to it. It completes only after the shard is imported again.

            Example:
              mocra shard export --host example.org example.shard
              mocra shard drop example.shard
              mocra shard import example.shard
            """,
        subcommands: [List.self, Export.self, Drop.self, Import.self])

    struct State: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "Crawl state directory (default: the only crawl in .mocra).", valueName: "directory"))
        var state: String?

        func with<Value>(changing: Bool, _ body: (RunShards) throws(StoreError) -> Value) throws -> Value {
            let path = try StatePath.find(state)
            do {
                return try RunShards.with(path, changing: changing, body)
            } catch {
                throw ExitError(error.exitCode, error.description)
            }
        }
    }

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List the store shards that have URLs or were dropped.")

        @OptionGroup var state: State

        func run() async throws {
            let shards = try state.with(changing: false) { shards throws(StoreError) in try shards.list() }
            print("shard\tqueued\tseen")
            for row in shards {
                print("\(row.shard)\t\(row.queued)\t\(row.isDropped ? "dropped" : "\(row.seen)")")
            }
        }
    }

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Copy a store shard's frontier, seen set and host state to a new file.")

        @Option(help: ArgumentHelp("The store shard, from 0 to 255.", valueName: "number"))
        var shard: UInt8?

        @Option(help: ArgumentHelp("Export the store shard that has this host.", valueName: "name"))
        var host: String?

        @Argument(help: "The file to create.", completion: .file())
        var file: String

        @OptionGroup var state: State

        func validate() throws { try LocalPath.check(["<file>": file]) }

        func run() async throws {
            let number = try number()
            let summary = try state.with(changing: false) { shards throws(StoreError) in
                try shards.export(number, to: file)
            }
            report("exported", summary)
        }

        private func number() throws -> UInt8 {
            switch (shard, host) {
            case (let shard?, nil): return shard
            case (nil, let host?):
                guard let url = try? WebURL(host.contains("://") ? host : "http://\(host)/") else {
                    throw ExitError(
                        ExitError.wrongUse, "--host: \(HumanText.printable(host)) is not a host name")
                }
                return RunShards.shard(ofHost: url.host)
            case (nil, nil), (.some, .some):
                throw ExitError(ExitError.wrongUse, "give either --shard or --host")
            }
        }
    }

    struct Drop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drop",
            abstract: "Delete an exported store shard from a stopped crawl.",
            discussion: "It refuses unless the file has the store shard's current state. Keep the file.")

        @Argument(help: "The store shard's export.", completion: .file())
        var file: String

        @OptionGroup var state: State

        func run() async throws {
            let summary = try state.with(changing: true) { shards throws(StoreError) in
                try shards.drop(exportedTo: file)
            }
            report("dropped", summary)
        }
    }

    struct Import: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "import",
            abstract: "Restore a dropped store shard to a stopped crawl.")

        @Argument(help: "The export that the store shard was dropped with.", completion: .file())
        var file: String

        @OptionGroup var state: State

        func run() async throws {
            let summary = try state.with(changing: true) { shards throws(StoreError) in
                try shards.import(from: file)
            }
            report("imported", summary)
        }
    }

    private static func report(_ verb: String, _ summary: RunShards.Summary) {
        print("\(verb) shard \(summary.shard): \(summary.queued) queued of \(summary.seen) seen URLs")
    }
}
