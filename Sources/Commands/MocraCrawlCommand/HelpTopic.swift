internal import ArgumentParser
internal import MocraEngine

/// One group of the options of `mocra crawl`, which `mocra help TOPIC` shows.
struct HelpTopic {
    /// The words of the group's title. Each of them selects it.
    private let words: [String]
    /// The group as `--help` prints it.
    private let options: String

    /// The arguments of `mocra crawl` in each topic's examples.
    private static let examples: [String: [String]] = [
        "seeds": ["--from urls.txt -o - | jq -r .title", "--from domains.csv --list -o homepages.jsonl"],
        "python": ["--spider shop.py -o products.parquet"],
        "scope": ["https://example.org/ --depth 3 --max-time 2h"],
        "patterns": ["https://example.org/ --include /docs/ --exclude-glob '*.pdf'"],
        "output": [
            "https://docs.example.org/ -o pages.csv --fields url,title -o pages.warc.gz",
            "https://shop.example.org/ --select 'price=css:.price::text'",
        ],
        "content": ["https://docs.example.org/ --content markdown -o pages.jsonl"],
        "files": [
            "https://example.org/ --save files --save-type pdf,image", "https://example.org/ --check-links",
        ],
        "state": ["--resume .mocra/docs.example.org --retry-failed"],
        "politeness": ["https://example.org/ --delay 250 --concurrency 2"],
        "requests": ["https://forum.example.org/ --cookie-file cookies.txt"],
        "network": ["https://example.org/ --proxy socks5h://127.0.0.1:1080"],
        "settings": ["https://example.org/ --set download_config.timeout=60"],
        "cache": ["https://example.org/ --cache responses --cache-ttl 2h"],
        "scheduling": ["https://shop.example.org/ --every '0 3 * * *' -o 'prices-{time}.jsonl'"],
        "recrawling": ["https://docs.example.org/ --changes -o 'changes-{time}.jsonl'"],
        "jobs": ["https://example.org/ --submit http://127.0.0.1:8080 --key-file key"],
        "reporting": ["https://example.org/ -o pages.jsonl --json"],
    ]

    var name: String { words[0] }

    private var text: String {
        let lines = Self.examples[name, default: []].map { "Example: mocra crawl \($0)" }
        return "USAGE: mocra crawl [<options>] [<url> ...]\n\n\(options)\n\n" + lines.joined(separator: "\n")
    }

    /// - Parameter help: The text of `mocra crawl --help`, in which an empty line ends each group.
    static func all(in help: String) -> [HelpTopic] {
        help.split(separator: "\n\n").compactMap { paragraph in
            let title = paragraph.prefix { $0 != "\n" }
            guard title.last == ":", title != "ARGUMENTS:", title != "OPTIONS:" else { return nil }
            let words = title.dropLast().lowercased().split(separator: " ").map { String($0) }
            return HelpTopic(words: words.filter { $0 != "and" }, options: String(paragraph))
        }
    }

    /// Whether the group has an option of this name, which may lack its dashes.
    private func hasOption(_ name: String) -> Bool {
        let spellings: [String] = [name, "--" + name.lowercased()]
        return options.split(separator: "\n").filter { $0.hasPrefix("  -") }.contains { line in
            let flags = line.split { $0 == " " || $0 == "," }.prefix { $0.hasPrefix("-") }
            return flags.contains { spellings.contains(String($0)) }
        }
    }

    /// The answer to `help TOPIC` or `help crawl TOPIC`; nil for any other command line. An option's name
    /// selects its group. In `help NAME`, a command wins over a topic.
    static func text(of root: any ParsableCommand.Type, words: [String]) throws(ExitError) -> String? {
        guard words.first == "help" else { return nil }
        var rest = words.dropFirst().filter { !["-h", "--help", "--help-hidden", "--version"].contains($0) }
        let commands = root.configuration.subcommands.map { $0._commandName }
        let isAlone = rest.first != "crawl"
        if !isAlone { rest.removeFirst() }
        guard let word = rest.first, !isAlone || word != "help" && !commands.contains(word) else {
            return nil
        }
        guard rest.count == 1 else { throw ExitError(ExitError.wrongUse, "help takes one topic at a time") }
        let topics = all(in: root.helpMessage(for: CrawlCommand.self))
        let topic =
            topics.first { $0.words.contains(word.lowercased()) }
            ?? topics.first { $0.hasOption(word) }
        if let topic { return topic.text }
        let names = topics.map(\.name)
        let nearest = EditDistance.nearest(to: word, among: isAlone ? names + commands : names)
        let hint = nearest.map { "did you mean \($0)?" } ?? "the topics are \(names.joined(separator: ", "))"
        throw ExitError(ExitError.wrongUse, "no help for \(word.debugDescription); \(hint)")
    }
}
