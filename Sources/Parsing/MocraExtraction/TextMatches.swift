internal import Synchronization

/// The matches of a regular expression, in the order of the page.
///
/// ```swift
/// let price = try page.regex(#"price: ([0-9.]+)"#).first()
/// for match in page.regex(#"(?<id>\d+): (?<name>\w+)"#) { print(match["id"], match["name"]) }
/// ```
///
/// Complexity: each access searches again; `first()` and `isEmpty` stop at the first match.
public struct TextMatches: Sequence, Sendable {
    /// The regular expression, for messages.
    public let pattern: String
    /// Nil if the pattern is invalid, or an earlier query failed.
    private let compiled: CompiledPattern?
    private let sources: [[UInt8]]
    let faults: ExtractionFaults
    private let fault: ExtractionError?
    /// Cached results, keyed by the maximum number of matches. Nil unless `TextSearches` created this value.
    fileprivate var results: SearchMemory<Int, Result<[TextMatch], ExtractionError>>?

    /// The most match offsets to keep for one text, which take 64 MiB.
    private static let offsetsMax = 16 << 20

    package init(_ pattern: TextPattern, in sources: [[UInt8]], faults: ExtractionFaults) {
        self.pattern = pattern.description
        self.sources = sources
        self.faults = faults
        compiled = pattern.compiled
        fault = nil
    }

    /// Creates an empty result for a failed query, and records the error in `faults`.
    init(_ pattern: String, _ fault: ExtractionError, faults: ExtractionFaults) {
        self.pattern = pattern
        self.faults = faults
        self.fault = fault
        sources = []
        compiled = nil
        faults.note(fault)
    }

    /// Compiles `pattern`, or takes it from the cache. An invalid pattern is recorded in `faults`.
    package init(_ pattern: String, in sources: @autoclosure () -> [[UInt8]], faults: ExtractionFaults) {
        do throws(ExtractionError) {
            self.init(try TextPattern.known(pattern), in: sources(), faults: faults)
        } catch {
            self.init(pattern, error, faults: faults)
        }
    }

    /// The value of the first match.
    ///
    /// Errors: `ExtractionError.missing` if nothing matched, so that a changed site does not go unnoticed.
    public func first() throws(ExtractionError) -> String {
        if let fault { throw fault }
        var fault: ExtractionError?
        if let first = find(max: 1, &fault).first { return first.value }
        throw fault ?? .missing(selector: pattern)
    }

    /// As `first()`, but nil if nothing matched.
    package var firstValue: String? { firstMatch?.value }
    package var firstMatch: TextMatch? { find(max: 1).first }

    /// The value of each match.
    public var texts: [String] { map(\.value) }
    public var isEmpty: Bool { find(max: 1).isEmpty }
    public func makeIterator() -> IndexingIterator<[TextMatch]> { find(max: .max).makeIterator() }

    private func find(max: Int) -> [TextMatch] {
        var fault: ExtractionError?
        return find(max: max, &fault)
    }

    private func find(max: Int, _ fault: inout ExtractionError?) -> [TextMatch] {
        switch results?.value(for: max, { search(max: max) }) ?? search(max: max) {
        case .success(let matches): return matches
        case .failure(let error):
            fault = error
            faults.note(error)
            return []
        }
    }

    private func search(max: Int) -> Result<[TextMatch], ExtractionError> {
        guard let compiled else { return .success([]) }
        var matches: [TextMatch] = []
        for source in sources where matches.count < max {
            var search = TextSearch(compiled, source)
            var offsets: [UInt32] = []
            var count = 0
            while matches.count + count < max, offsets.count < Self.offsetsMax, search.next(into: &offsets) {
                count += 1
            }
            guard !search.isFailed, offsets.count < Self.offsetsMax else {
                return .failure(.tooCostly(selector: pattern))
            }
            let table = TextMatch.Table(text: source, offsets: offsets, pattern: compiled)
            matches += (0..<count).map { TextMatch(table: table, index: $0) }
        }
        return .success(matches)
    }
}

/// The searches of one page's source. Each pattern runs once, however many rows of a list ask for it.
package final class TextSearches: Sendable {
    private let source = Mutex<[UInt8]?>(nil)
    private let results = SearchMemory<String, SearchMemory<Int, Result<[TextMatch], ExtractionError>>>()

    package func matches(_ pattern: String, in text: @autoclosure () -> [UInt8], faults: ExtractionFaults)
        -> TextMatches
    {
        let text = source.withLock { $0 } ?? text()
        source.withLock { $0 = text }
        var matches = TextMatches(pattern, in: [text], faults: faults)
        matches.results = results.value(for: pattern) { SearchMemory() }
        return matches
    }
}

/// A match of a regular expression.
public struct TextMatch: Sendable {
    /// What all matches in a text share.
    final class Table: Sendable {
        let text: [UInt8]
        /// The start and end offsets of each match and its groups.
        let offsets: [UInt32]
        let pattern: CompiledPattern

        init(text: [UInt8], offsets: [UInt32], pattern: CompiledPattern) {
            self.text = text
            self.offsets = offsets
            self.pattern = pattern
        }
    }

    let table: Table
    let index: Int
    /// Where the searched text came from, if a selector chose it.
    package var origin: TextOrigin?

    /// The whole match.
    public var text: String { self[0] ?? "" }

    /// The first capture group if it participated, or else the whole match.
    public var value: String { self[1] ?? text }

    /// A capture group by its number, where 0 is the whole match. Nil if it did not participate.
    public subscript(group: Int) -> String? {
        guard (0..<table.pattern.groupCount).contains(group) else { return nil }
        let at = 2 * (index * table.pattern.groupCount + group)
        let (start, end) = (table.offsets[at], table.offsets[at + 1])
        // With \K in an assertion a match may end before it begins.
        guard start != .max, start <= end else { return nil }
        return String(decoding: table.text[Int(start)..<Int(end)], as: UTF8.self)
    }

    /// A group by its name; nil if it did not participate, or does not exist.
    public subscript(group: String) -> String? { table.pattern.names[group].flatMap { self[$0] } }

    /// The text on either side of `value`, and whether the whole match starts and ends where `value` does.
    package var context: (before: String, after: String, startsMatch: Bool, endsMatch: Bool) {
        let whole = 2 * index * table.pattern.groupCount
        let at = self[1] == nil ? whole : whole + 2
        let (start, end) = (table.offsets[at], table.offsets[at + 1])
        return (
            String(decoding: table.text[..<Int(start)].suffix(48), as: UTF8.self),
            String(decoding: table.text[Int(end)...].prefix(48), as: UTF8.self),
            start == table.offsets[whole], end == table.offsets[whole + 1]
        )
    }
}

extension TextPattern {
    /// Compiles a pattern that is hard-coded in mocra. Traps if it is invalid.
    package init(literal: String) {
        do { try self.init(literal) } catch { preconditionFailure("\(error)") }
    }

    /// The text without the matches. If the search takes too long, nothing is removed.
    package func removingMatches(from text: [UInt8]) -> [UInt8] {
        var search = TextSearch(compiled, text)
        var (rest, position): ([UInt8], Int) = ([], 0)
        var offsets: [UInt32] = []
        while search.next(into: &offsets) {
            if Int(offsets[0]) > position { rest += text[position..<Int(offsets[0])] }
            position = max(position, Int(offsets[0]), Int(offsets[1]))
            offsets.removeAll(keepingCapacity: true)
        }
        return search.isFailed || position == 0 ? text : rest + text[position...]
    }

    /// Whether it matches well-formed UTF-8. A search that takes too long counts as no match.
    func matches(_ text: Span<UInt8>, faults: ExtractionFaults?) -> Bool {
        if let matches = TextSearch.matchesAtOnce(compiled, text) { return matches }
        let bytes = unsafe text.withUnsafeBufferPointer { unsafe Array($0) }
        return !TextMatches(self, in: [bytes], faults: faults ?? ExtractionFaults()).isEmpty
    }

    package func firstMatch(in text: String, faults: ExtractionFaults = ExtractionFaults()) -> TextMatch? {
        TextMatches(self, in: [Array(text.utf8)], faults: faults).firstMatch
    }
}
