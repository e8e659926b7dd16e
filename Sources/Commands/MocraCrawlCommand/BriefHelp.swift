package import ArgumentParser

/// A command with too many options for one screen.
package protocol BrieflyExplained: ParsableCommand {
    /// The long names of the options that `-h` shows.
    static var commonOptions: [String] { get }
}

/// Makes the text of `-h`, which fits 24 lines of 80 columns, from that of `--help`.
enum BriefHelp {
    private static let screen: (lines: Int, columns: Int) = (24, 80)
    private static let nameColumns: Int = 26

    /// The text of `--help` with each example on one line, so that it can be copied.
    static func unwrappingExamples(in help: String) -> String {
        var lines: [String] = []
        for line in help.split(separator: "\n", omittingEmptySubsequences: false) {
            if lines.last?.hasPrefix("Example: ") == true, !line.isEmpty, !line.hasPrefix("Example: ") {
                lines[lines.count - 1] += " " + line
            } else {
                lines.append(String(line))
            }
        }
        return lines.joined(separator: "\n")
    }

    /// Rewrites the error for an unknown option that is the start of a known one, such as `--out`.
    static func completingOption(in message: String, of root: any ParsableCommand.Type) -> String? {
        let parts = message.split(separator: "'")
        guard parts.count > 1, parts[0] == "Unknown option ", parts[1].hasPrefix("--") else { return nil }
        let (command, _) = subcommand(of: root, words: CommandLine.arguments.dropFirst())
        let names = root.helpMessage(for: command, columns: 100_000).split(separator: "\n")
            .filter { $0.hasPrefix("  -") }
            .compactMap { $0.split(separator: " ").first { $0.hasPrefix("--") } }
        return names.filter { $0.hasPrefix(parts[1]) }.min { $0.count < $1.count }.map {
            "Unknown option '\(parts[1])'. Did you mean '\($0)'?"
        }
    }

    private static func subcommand(of root: any ParsableCommand.Type, words: some Sequence<String>)
        -> (command: any ParsableCommand.Type, name: String)
    {
        var (command, path) = (root, [root._commandName])
        for word in words {
            guard let next = command.configuration.subcommands.first(where: { $0._commandName == word })
            else {
                break
            }
            command = next
            path.append(word)
        }
        return (command, path.joined(separator: " "))
    }

    /// - Parameter words: The command line, which names the subcommand.
    static func text(of root: any ParsableCommand.Type, words: some Sequence<String>) -> String {
        let (command, name) = subcommand(of: root, words: words)
        let full = unwrappingExamples(in: root.helpMessage(for: command, columns: screen.columns))
        let lines = full.split(separator: "\n", omittingEmptySubsequences: false)
        if lines.count <= screen.lines, lines.allSatisfy({ $0.count <= screen.columns }) { return full }
        let help = root.helpMessage(for: command, columns: 100_000).split(separator: "\n")
        let head = wrapped(command.configuration.abstract[...]) + ["", usage(of: command, name, help), ""]
        var more = ["For everything else, run \(name) --help."]
        if command == CrawlCommand.self {
            let topics = HelpTopic.all(in: full).map(\.name).joined(separator: " ")
            let text = "Run \(name) --help for all options, or \(root._commandName) help TOPIC for one group"
            more = wrapped("\(text): \(topics)."[...])
        }
        let examples = help.filter { $0.hasPrefix("Example: ") && $0.count <= screen.columns + 7 }
            .prefix(more.count > 1 ? 2 : 3).map { "  " + String($0.dropFirst("Example: ".count)) }
        let foot = (examples.isEmpty ? [] : [""] + examples) + [""] + more
        var rows =
            command.configuration.subcommands.isEmpty ? options(of: command, help) : subcommands(of: command)
        while !rows.isEmpty, head.count + rows.joined().count + foot.count > screen.lines {
            rows.removeLast()
        }
        return (head + Array(rows.joined()) + foot).joined(separator: "\n")
    }

    private static func usage(of command: any ParsableCommand.Type, _ name: String, _ help: [Substring])
        -> String
    {
        guard command.configuration.subcommands.isEmpty else { return "USAGE: \(name) <subcommand>" }
        let arguments = help.filter { $0.hasPrefix("  <") }.map { " " + $0.dropFirst(2).prefix { $0 != " " } }
        return "USAGE: \(name) [<options>]" + arguments.joined()
    }

    /// The lines of each option, with the first sentence of its description.
    private static func options(of command: any ParsableCommand.Type, _ help: [Substring]) -> [[String]] {
        var rows: [(label: Substring, text: Substring)] = []
        for (index, line) in help.enumerated() where line.hasPrefix("  -") {
            // Only one space follows a label that fills its column.
            let rest = line.dropFirst(nameColumns - 1)
            let limit = rest.first == " " && !rest.hasPrefix(" <") ? rest.startIndex : line.endIndex
            let end = line.dropFirst(2).firstRange(of: "  ")?.lowerBound ?? limit
            // The description of a long label is on the next line.
            let text = end < line.endIndex ? line[end...] : help.dropFirst(index + 1).first ?? ""
            rows.append((line[..<end], text.drop { $0 == " " }))
        }
        rows.removeAll { $0.label.hasSuffix("--help") || $0.label.hasSuffix("--version") }
        if let common = (command as? any BrieflyExplained.Type)?.commonOptions {
            rows = common.compactMap { name in
                rows.first { $0.label.split(separator: " ").contains(name[...]) }
            }
        }
        return rows.map { label, text in
            // A mark between quotes is part of an example.
            let ends = [". ", ": ", " (", "; "].flatMap { text.ranges(of: $0).map(\.lowerBound) }.filter {
                end in
                text[..<end].ranges(of: " '").last.map { text[$0.upperBound..<end].contains("'") } ?? true
            }
            let start = text[..<(ends.min() ?? text.endIndex)]
            let gap = String(repeating: " ", count: max(2, nameColumns - label.count))
            return wrapped(
                start.last == "." ? start : start + ".", after: String(label) + gap, indent: nameColumns)
        }
    }

    private static func subcommands(of command: any ParsableCommand.Type) -> [[String]] {
        let configuration = command.configuration
        guard !configuration.groupedSubcommands.isEmpty else {
            return configuration.subcommands.map { subcommand in
                let gap = String(repeating: " ", count: max(2, 16 - subcommand._commandName.count))
                let label = "  \(subcommand._commandName)\(gap)"
                return wrapped(subcommand.configuration.abstract[...], after: label, indent: label.count)
            }
        }
        return configuration.groupedSubcommands.map { group in
            let names = group.subcommands.map { $0._commandName }.joined(separator: " ")
            return wrapped(names[...], after: group.name + ": ", indent: 2)
        }
    }

    /// Breaks `text` between words. The first line starts with `label`, and the others with `indent` spaces.
    private static func wrapped(_ text: Substring, after label: String = "", indent: Int = 0) -> [String] {
        var lines: [String] = []
        var line = label
        for (index, word) in text.split(separator: " ").enumerated() {
            if index > 0, line.count + 1 + word.count > screen.columns {
                lines.append(line)
                line = String(repeating: " ", count: indent)
            } else if index > 0 {
                line += " "
            }
            line += word
        }
        return lines + [line]
    }
}
