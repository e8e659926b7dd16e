import ArgumentParser

struct ReportCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "report",
        abstract: "Write saved results as one HTML page with plots.",
        discussion: """
            The page has no scripts and loads nothing, so you can attach it to a ticket. Results of the same \
            benchmark share their plots, and are compared with the first of them.

            Examples:
              mocra-bench report machine.json -o machine.html
              mocra-bench report before.json after.json -o change.html
            """)

    @Argument(help: ArgumentHelp("Files from --save, or directories of them.", valueName: "result"))
    var results: [String]
    @Option(name: .shortAndLong, help: ArgumentHelp("The page to write.", valueName: "file"))
    var output: String = "report.html"

    func validate() throws {
        guard results.count <= Plot.colorCount else {
            throw ValidationError(
                "a report holds at most \(Plot.colorCount) results; pass repeated runs as one directory.")
        }
    }

    func run() throws {
        let saved = try results.map(SavedResult.read)
        try SaveOptions.requireWritable(output, flag: "--output")
        // Reading a pipe or terminal to identify it would block.
        guard TemporaryFolder.size(of: output) == 0 || !SavedResult.isResult(output) else {
            throw BenchFailure("--output \(output) is a saved result; choose another name", isWrongUse: true)
        }
        try TemporaryFolder.write(ReportPage(results: saved).document, to: output)
        Display.status("wrote \(output)")
    }
}
