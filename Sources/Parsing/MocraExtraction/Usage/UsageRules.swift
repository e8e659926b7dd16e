/// The usage preferences of a robots.txt for one crawler, or those of a tdmrep.json.
package struct UsageRules: Sendable {
    /// A statement with the paths that it is for.
    package struct Rule: Sendable {
        let statement: UsageStatement
        /// In normal form, without the `$` that anchors it.
        private var pattern: [UInt8] = []
        private let isAnchored: Bool

        package init(
            _ signal: UsageStatement.Signal, _ value: String, from source: UsageStatement.Source,
            path: [UInt8],
            policy: String? = nil
        ) {
            statement = UsageStatement(
                signal, value, from: source, path: String(decoding: path, as: UTF8.self), policy: policy)
            isAnchored = path.last == UInt8(ascii: "$")
            let text = Array(path.dropLast(isAnchored ? 1 : 0))
            RobotsPath.appendNormalForm(of: text.span, isPattern: true, to: &pattern)
        }

        /// The value of a line of robots.txt: an optional path, and the preferences.
        init(_ signal: UsageStatement.Signal, line: [UInt8]) {
            let path = line.first == UInt8(ascii: "/") ? line.prefix { $0 != 0x20 && $0 != 0x09 } : []
            self.init(
                signal, String(decoding: line.dropFirst(path.count), as: UTF8.self), from: .robots,
                path: Array(path))
        }

        fileprivate var specificity: Int { pattern.count + (isAnchored ? 1 : 0) }

        fileprivate var matchesEverything: Bool {
            !isAnchored && ["", "/", "*", "/*"].contains { $0.utf8.elementsEqual(pattern) }
        }

        fileprivate func matches(_ target: [UInt8]) -> Bool {
            RobotsPath.matches(pattern.span, isAnchored: isAnchored, target.span)
        }
    }

    package static let none = UsageRules([])

    /// In the file's order.
    private let rules: [Rule]

    package init(_ rules: [Rule]) { self.rules = rules }

    /// Reads the `Content-Usage` and `Content-Signal` lines of the groups that address the crawler.
    package init(robots bytes: Span<UInt8>, productToken: String) {
        var parser = RobotsParser(productToken: productToken, readsUsage: true)
        _ = parser.parse(bytes)
        rules = parser.usageRules
    }

    /// The approximate size in memory.
    package var bytes: Int { rules.reduce(0) { $0 + $1.statement.bytes + $1.specificity } }

    /// The statements that apply to a path and query.
    ///
    /// - `Content-Usage`: the rules with the longest matching path.
    /// - `Content-Signal`: the same, and for a purpose that those omit, the longest that mention it.
    /// - TDMRep: the first matching rule.
    ///
    /// Complexity: O(rules).
    package func statements(for requestTarget: Substring) -> [UsageStatement] {
        guard !rules.isEmpty else { return [] }
        var target: [UInt8] = []
        let written = Array(requestTarget.utf8)
        RobotsPath.appendNormalForm(of: written.span, isPattern: false, to: &target)
        let matching = rules.filter { $0.matches(target) }
        let usage = matching.filter { $0.statement.signal == .contentUsage }
        let signals = matching.filter { $0.statement.signal == .contentSignal }
        let (usageLength, signalLength) = (Self.longest(usage), Self.longest(signals))
        let lengths = UsagePurpose.allCases.map { purpose in
            (purpose, Self.longest(signals.filter { $0.statement.mentions(purpose) }))
        }
        var applying = usage.filter { $0.specificity == usageLength }
        applying += signals.filter { rule in
            rule.specificity == signalLength
                || lengths.contains { rule.specificity == $0.1 && rule.statement.mentions($0.0) }
        }
        applying += matching.filter { $0.statement.signal == .tdmReservation }.prefix(1)
        return applying.map(\.statement)
    }

    /// True only if every path is reserved against the purpose.
    package func reservesEverything(for purpose: UsagePurpose) -> Bool {
        [UsageStatement.Signal.contentUsage, .contentSignal, .tdmReservation].contains { signal in
            let own = rules.filter {
                $0.statement.signal == signal && (signal != .contentSignal || $0.statement.mentions(purpose))
            }
            return own.contains(where: \.matchesEverything)
                && own.allSatisfy { $0.statement.reserved.contains(purpose) }
        }
    }

    private static func longest(_ rules: [Rule]) -> Int? { rules.map(\.specificity).max() }
}
