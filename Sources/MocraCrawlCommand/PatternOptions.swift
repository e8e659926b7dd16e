// Checks the URL patterns of a command line, and translates its wildcards.
internal import MocraEngine
internal import MocraFastPath

extension CrawlCommand.ScopeOptions {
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
