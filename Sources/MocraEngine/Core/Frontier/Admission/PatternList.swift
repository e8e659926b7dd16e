import MocraFastPath

/// A file of URL patterns: one regular expression on each line, and comment lines that start with `#`.
package struct PatternList: WatchedList {
    private static let patternsMax: Int = 10_000
    private static let bytesMax: Int = 16 << 20

    package let patterns: URLPatterns
    let hasLines: Bool
    /// A pattern near the start that looks mistaken.
    package let suspect: String?

    package init(path: String) throws(BlockList.Failure) {
        let file = try BlockList.open(path, remedy: "restore it, or create it with a comment line")
        var found: [TextPattern] = []
        var hasLines = false
        var problem: String?
        do throws(TextFileError) {
            try file.decryptIfSealed()
            try TextReader(list: file, bytesMax: Self.bytesMax).forEachLine { line, number in
                if !line.allSatisfy(ASCII.isWhitespace) { hasLines = true }
                do throws(BlockList.Failure) {
                    if let pattern = try Self.pattern(in: line) { found.append(pattern) }
                    if found.count > Self.patternsMax {
                        problem = "\(path) has more than \(HumanText.count(Self.patternsMax, "pattern"))"
                    }
                } catch {
                    problem = "\(path), line \(number): \(error)"
                }
                return problem == nil
            }
        } catch {
            throw BlockList.Failure(description: "\(path): \(error.reason)")
        }
        if let problem { throw BlockList.Failure(description: problem) }
        patterns = URLPatterns(found)
        self.hasLines = hasLines
        suspect = found.prefix(100).map(\.description).first { URLPatternMistake($0) != nil }
    }

    package var isEmpty: Bool { patterns.isEmpty }
    package var texts: [String] { patterns.patterns.map(\.description) }

    /// Nil for an empty line or a comment.
    private static func pattern(in line: ArraySlice<UInt8>) throws(BlockList.Failure) -> TextPattern? {
        let decoded = TextFile.lines(of: Array(line))[0]
        let text = String(decoded.withoutComment)
        guard !text.isEmpty, !text.hasPrefix("#") else { return nil }
        guard decoded.isExact(text) else { throw BlockList.Failure(description: TextFile.encodingProblem) }
        do throws(ExtractionError) {
            return try TextPattern(text)
        } catch {
            let problem: String = URLPatternMistake.fault(of: text) ?? "\(error)"
            throw BlockList.Failure(description: HumanText.printable(problem, charactersMax: 2_000))
        }
    }
}
