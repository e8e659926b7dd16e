import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine

struct DomainsCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "domains", abstract: "List a crawl's domains, and steer it while it runs.",
        discussion: """
            Works on a crawl's state directory, or with --api on a node or a cluster. A change takes effect \
            within a second, and survives restarts. On a node it applies to all runs.

            Example: mocra domains --sort queued
            Example: mocra domains block spam.example
            Example: mocra domains budget wiki.example 50000
            Example: mocra domains delay slow.example 5000 --api http://127.0.0.1:8080
            Example: mocra domains queue wiki.example > urls.txt
            Example: mocra domains export > ranked.csv
            """,
        subcommands: [
            List.self, Block.self, Unblock.self, Budget.self, Delay.self, Queue.self, DomainExport.self,
        ],
        defaultSubcommand: List.self)

    static let runHelp: ArgumentHelp = ArgumentHelp(
        "The run of a node (default: its only active run, or its newest).", valueName: "id")
    private static let hostHelp: ArgumentHelp = "Only this host, without its subdomains."

    /// The override's name for an argument. A URL stands for its host.
    static func name(_ text: String, isHost: Bool = false) throws -> String {
        let host = text.contains("://") ? URLComponents(string: text)?.host ?? text : text
        guard let name = HostOrder.name(isHost || host.hasPrefix("*.") ? host : "*." + host) else {
            throw ExitError(
                ExitError.wrongUse, "\(text.debugDescription) is not a domain such as example.org")
        }
        return name
    }

    /// Parses a number from 0 to `max`. Returns nil for the word `default`.
    private static func number(_ text: String, of unit: String, max: Int) throws -> Int? {
        guard text != "default" else { return nil }
        guard let number = Int(text), 0...max ~= number else {
            throw ExitError(
                ExitError.wrongUse,
                "found \(text.debugDescription), accepted: 0 to \(max) \(unit), or default")
        }
        return number
    }

    private static func printJSON(_ value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        print(String(decoding: try encoder.encode(value), as: UTF8.self))
    }

    struct List: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "ls", abstract: "List the top domains, and the overrides.",
            discussion: "Example: mocra domains ls --sort weight --limit 50")

        @Option(help: ArgumentHelp("Sort by pages, weight, queued or deferred.", valueName: "column"))
        var sort: String = "pages"
        @Option(help: ArgumentHelp("Maximum number of domains, up to 1000.", valueName: "count"))
        var limit: Int = 20
        @Flag(help: "Print JSON.")
        var json: Bool = false
        @Option(name: .customLong("run"), help: runHelp)
        var runID: String?
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            let order = try DomainOrder(option: sort)
            guard 1...1_000 ~= limit else {
                throw ExitError(ExitError.wrongUse, "--limit: accepted: 1 to 1000")
            }
            let listing = try await crawl.listing(run: runID, limit: limit, order: order)
            if json { return try printJSON(listing) }
            print(Self.line(["weight", "pages", "queued", "deferred"], "domain"))
            for each in listing.domains {
                let counts = [each.pages, each.queued, each.deferred].map(HumanText.count)
                print(Self.line([each.weight.map { "\($0)" } ?? "-"] + counts, each.domain))
            }
            for (name, order) in (listing.overrides ?? [:]).sorted(by: { $0.key < $1.key }) {
                let parts: [String?] = [
                    order.droppedFor.map { "blocked (\($0))" },
                    order.removesSince.map { _ in "items removed" },
                    order.blockedUntil.map { "paused until \($0)" },
                    order.maxPages.map { "budget \(HumanText.count($0))" },
                    order.delayMs.map { "delay \($0) ms" },
                ]
                print(
                    HumanText.printable(
                        "override \(name): " + parts.compactMap(\.self).joined(separator: ", ")))
            }
        }

        private static func line(_ cells: [String], _ domain: String) -> String {
            cells.map { TextTable.right($0, 10) + "  " }.joined()
                + HumanText.printable(domain)
        }
    }

    struct Block: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "block", abstract: "Stop all requests to domains and their subdomains.",
            discussion: """
                Their queued and new URLs are deferred until you unblock them.

                Example: mocra domains block example.org --reason 'the owner asked'
                """)

        @Argument(help: ArgumentHelp("Domains to block.", valueName: "domain"))
        var domains: [String]
        @Flag(help: hostHelp)
        var host: Bool = false
        @Option(help: ArgumentHelp("A note that the listing shows.", valueName: "text"))
        var reason: String = "no reason was given"
        @Flag(help: "Also write a removed row for each of their items, in the crawls that have --changes.")
        var remove: Bool = false
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            let names = try domains.map { try name($0, isHost: host) }
            try await crawl.apply(.block(reason: reason, removes: remove), to: names)
            Terminal.printError("mocra: blocked \(names.joined(separator: ", "))")
            guard remove else { return }
            guard try !crawl.lacksHistory else {
                throw ExitError(
                    ExitError.failed,
                    "no item is removed, since the crawl has no --changes: delete the rows yourself")
            }
            Terminal.printError(
                "mocra: a running pass writes the removed rows now, and otherwise the next one does")
        }
    }

    struct Unblock: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "unblock", abstract: "Lift blocks, and queue the domains' URLs again.",
            discussion: "Example: mocra domains unblock example.org")

        @Argument(help: ArgumentHelp("Domains to unblock.", valueName: "domain"))
        var domains: [String]
        @Flag(help: hostHelp)
        var host: Bool = false
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            let names = try domains.map { try name($0, isHost: host) }
            try await crawl.apply(.unset(.block), to: names)
            Terminal.printError("mocra: unblocked \(names.joined(separator: ", "))")
        }
    }

    struct Budget: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "budget", abstract: "Set the maximum number of pages of a domain.",
            discussion: """
                Pages that were already fetched count. A higher budget queues the deferred URLs again.

                Example: mocra domains budget example.org 5000
                """)

        @Argument(help: "A registrable domain.")
        var domain: String
        @Argument(help: "The budget, or `default` for frontier.max_pages_per_domain.")
        var pages: String
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            let (name, budget) = (try name(domain), try number(pages, of: "pages", max: 2_000_000_000))
            try await crawl.apply(budget.map { .budget(pages: $0) } ?? .unset(.budget), to: [name])
            Terminal.printError(
                "mocra: the budget of \(name) is now \(budget.map(HumanText.count) ?? "the default")")
        }
    }

    struct Delay: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "delay", abstract: "Set the delay between requests to each host of a domain.",
            discussion: """
                A longer Crawl-delay in robots.txt still applies.

                Example: mocra domains delay example.org 5000
                """)

        @Argument(help: "The domain.")
        var domain: String
        @Argument(help: "The delay in milliseconds, or `default` for politeness.delay_ms.")
        var ms: String
        @Flag(help: hostHelp)
        var host: Bool = false
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            let (name, delay) = (try name(domain, isHost: host), try number(ms, of: "ms", max: 3_600_000))
            try await crawl.apply(delay.map { .delay(ms: $0) } ?? .unset(.delay), to: [name])
            Terminal.printError(
                "mocra: the delay of \(name) is now \(delay.map { "\($0) ms" } ?? "the default")")
        }
    }

    struct Queue: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "queue", abstract: "Print the URLs that have not been fetched yet.",
            discussion: "Example: mocra domains queue example.org --deferred")

        @Argument(help: "Only this domain and its subdomains.")
        var domain: String?
        @Flag(help: "Print the URLs that a budget, a block, a filter or the trap guard holds back.")
        var deferred: Bool = false
        @Flag(help: "Print one JSON object per URL, with its depth and priority.")
        var json: Bool = false
        @Option(name: .customLong("run"), help: runHelp)
        var runID: String?
        @OptionGroup var crawl: SteeredCrawl

        func run() async throws {
            var query = QueueQuery()
            (query.domain, query.isDeferred) = (
                try domain.map { String(try name($0).dropFirst(2)) }, deferred
            )
            try await crawl.forEachPage(run: runID, query) { urls in
                guard !json else { return try urls.forEach(printJSON) }
                if !urls.isEmpty { print(urls.map(\.url).joined(separator: "\n")) }
            }
        }
    }
}

extension DomainOrder {
    /// Reads the value of `--sort`.
    init(option: String) throws {
        guard let order = DomainOrder(rawValue: option) else {
            throw ExitError(ExitError.wrongUse, "--sort: accepted: pages, weight, queued or deferred")
        }
        self = order
    }
}
