internal import ArgumentParser
internal import MocraEngine
internal import MocraFastPath

/// The URL patterns of a command line.
struct PatternOptions: ParsableArguments {
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Follow only links whose URL matches. The expression cannot contain spaces. Repeatable.",
            valueName: "regex"))
    var include: [String] = []
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Skip links whose URL matches this regular expression. Repeatable.", valueName: "regex"))
    var exclude: [String] = []
    @Option(
        help: ArgumentHelp(
            "As --include, with wildcards: * within a path segment and ** across them, as in /docs/**."
                + " Repeatable.", valueName: "glob"))
    var includeGlob: [String] = []
    @Option(
        help: ArgumentHelp("As --exclude, with wildcards, as in *.pdf. Repeatable.", valueName: "glob"))
    var excludeGlob: [String] = []
    @Option(
        help: ArgumentHelp(
            "As --include, with one expression on each line of this file. Changes to the file apply"
                + " during the crawl. Repeatable.", valueName: "file"))
    var includeFrom: [String] = []
    @Option(
        help: ArgumentHelp(
            "As --exclude, with one expression on each line of this file. Changes to the file apply"
                + " during the crawl. Repeatable.", valueName: "file"))
    var excludeFrom: [String] = []

    /// The regular expressions of `--include` and `--include-glob`.
    func includePatterns() throws(ExitError) -> [String] {
        include + (try Self.expressions(includeGlob, flag: "--include-glob"))
    }

    func excludePatterns() throws(ExitError) -> [String] {
        exclude + (try Self.expressions(excludeGlob, flag: "--exclude-glob"))
    }

    /// Refuses a pattern that is invalid, or that no URL can match although its intent is evident.
    ///
    /// - Parameter stored: The crawl that resumes. Its patterns stay acceptable.
    func checkPatterns(except stored: CrawlPlan? = nil) throws(ExitError) {
        for (flag, texts, known) in [
            ("--include", include, stored?.include), ("--exclude", exclude, stored?.exclude),
        ] {
            for text in texts where !known.words.contains(text) {
                var problem: String? = URLPatternMistake.fault(of: text, flag: flag)
                if problem == nil, let mistake = URLPatternMistake(text), case .anchored = mistake {
                    problem = "no URL can match \(text): \(mistake.advice(flag: flag))"
                }
                guard let problem else { continue }
                throw ExitError(
                    ExitError.wrongUse, "\(flag): \(HumanText.printable(problem, charactersMax: 2_000))")
            }
        }
    }

    private static func expressions(_ globs: [String], flag: String) throws(ExitError) -> [String] {
        var expressions: [String] = []
        for glob in globs {
            do throws(URLGlob.Fault) {
                expressions.append(try URLGlob.expression(for: glob))
            } catch {
                throw ExitError(ExitError.wrongUse, "\(flag) \(HumanText.printable(glob)): \(error)")
            }
        }
        return expressions
    }
}
