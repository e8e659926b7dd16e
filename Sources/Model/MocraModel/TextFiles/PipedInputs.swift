import MocraFastPath
import Synchronization

/// The inputs of a list that come through a pipe, and are crawled while the pipe is open.
///
/// Guard of `@unchecked Sendable`: after `init`, one thread at a time calls `read`. `progress` has a mutex.
package final class PipedInputs: @unchecked Sendable {
    package struct Progress: Sendable {
        /// Whether the crawl has asked for inputs. A resumed one does so only if the pipe had not ended.
        package var wasAsked: Bool = false
        /// Whether the crawl has every input up to the end of the pipe.
        package var isComplete: Bool = false
        /// The line of the last input that the crawl has stored.
        package var line: Int = 0
        /// Why the rest cannot be read.
        package var failure: TextFileError?
        /// Guesses about the layout, and the like.
        package var warnings: [String] = []
    }

    /// How long one call of `read` waits.
    private static let waitMs: Int = 100
    /// The layout is decided from this much text, or from what comes within a wait or two.
    private static let sampleBytes: Int = 1 << 16
    /// After this many waits without its closing quote, a quote counts as a stray one.
    private static let quoteWaitsMax: Int = 20

    /// Nil for a crawl that was resumed without its pipe.
    private var source: (text: TextReader, parser: any SeedRows)?
    private var returned: [ListInput] = []
    private var lastLine: Int = 0
    private var quoteWaits: Int = 0
    private let state: Mutex<Progress> = Mutex(Progress())

    /// Creates an empty source, for a crawl that is resumed without its pipe.
    package init() {}

    /// Waits until a row with a URL has come, or the pipe has ended.
    package init(_ text: TextReader, column: String? = nil) throws(TextFileError) {
        var sample: [UInt8] = []
        func parser() -> any SeedRows {
            SeedFormat.parser(for: sample, name: "", isLast: text.isAtEnd, column: column)
        }
        var checkAt: LoopInstant?
        while !text.isAtEnd, sample.count < Self.sampleBytes {
            sample += try text.readAvailable(waitMs: Self.waitMs) ?? []
            guard !sample.isEmpty, checkAt ?? .now() <= .now() else { continue }
            if checkAt != nil, parser().sampleHasURLs { break }
            checkAt = LoopInstant.now().advanced(byMs: Self.waitMs)
        }
        try SeedFormat.check(sample, path: text.path)
        let rows = parser()
        if let problem = rows.columnProblem { throw TextFileError(path: text.path, reason: problem) }
        source = (text, rows)
    }

    package var progress: Progress { state.withLock { $0 } }

    /// Makes the next `read` return these inputs again.
    package func putBack(_ inputs: [ListInput]) { returned = inputs + returned }

    /// Returns up to `countMax` inputs, or an empty array if none arrives within `waitMs`. Nil at the end.
    package func read(countMax: Int) throws(TextFileError) -> [ListInput]? {
        var inputs = Array(returned.prefix(countMax))
        returned.removeFirst(inputs.count)
        var hasWaited = false
        while case (let text, var parser)? = source.take() {
            defer { source = (text, parser) }
            parse(into: &inputs, countMax: countMax, &parser, isAtEnd: text.isAtEnd)
            guard inputs.isEmpty, !hasWaited else { return inputs }
            guard !text.isAtEnd else { return nil }
            hasWaited = true
            let lines = try text.readAvailable(waitMs: Self.waitMs)
            if let lines {
                parser.append(lines, isLast: text.isAtEnd)
            } else if parser.remainingCount > 0 {
                quoteWaits += 1
            }
        }
        return nil
    }

    /// As `read`, for the crawl. An error ends the inputs, and shows in `progress`.
    package func next(countMax: Int) -> [ListInput]? {
        let result = Result { () throws(TextFileError) in try read(countMax: countMax) }
        let inputs = try? result.get()
        lastLine = inputs?.last?.line ?? lastLine
        state.withLock { [warnings = source?.parser.warnings] progress in
            (progress.wasAsked, progress.warnings) = (true, warnings ?? [])
            if case .failure(let error) = result { progress.failure = error }
            progress.isComplete = inputs == nil && warnings != nil && progress.failure == nil
        }
        return inputs
    }

    /// Called once the crawl has stored the inputs that `next` returned. Advances `progress.line`.
    package func confirm() { state.withLock { [lastLine] in $0.line = lastLine } }

    private func parse(
        into inputs: inout [ListInput], countMax: Int, _ parser: inout any SeedRows, isAtEnd: Bool
    ) {
        while inputs.count < countMax, parser.remainingCount > 0 {
            var trial = parser
            let input = trial.parseInput()
            // The rest of a cell of several lines may be on its way.
            if trial.endedInQuotes, !isAtEnd, quoteWaits < Self.quoteWaitsMax,
                parser.remainingCount < SeedReader.lookaheadBytes
            {
                return
            }
            (parser, quoteWaits) = (trial, 0)
            if let input { inputs.append(input) }
        }
    }
}
