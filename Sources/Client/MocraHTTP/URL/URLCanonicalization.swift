// Rules that make equivalent URLs equal, beyond the URL Standard's serialisation. Those that rebuild the URL
// are in URLCanonicalization+Rewriting.swift.

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// Normalisations to apply before URLs are compared. The names match `frontier.canonicalize`.
///
/// The first five produce equivalent requests, except for an empty query's question mark. The others make
/// assumptions about how a server treats its URLs, so they are off by default.
public struct URLCanonicalization: OptionSet, Sendable, Hashable {
    public let rawValue: UInt16

    public init(rawValue: UInt16) {
        self.rawValue = rawValue
    }

    /// Drops the fragment, which no server ever sees.
    public static let fragment = URLCanonicalization(rawValue: 1 << 0)
    /// Drops the scheme's default port. The parser always does this.
    public static let defaultPort = URLCanonicalization(rawValue: 1 << 1)
    /// Resolves `.` and `..` in the path. The parser has done so already, percent-encoded ones included.
    public static let dotSegments = URLCanonicalization(rawValue: 1 << 2)
    /// Writes percent-encoded bytes with upper-case digits (RFC 3986 §6.2.2.1): `%2f` becomes `%2F`.
    public static let percentCase = URLCanonicalization(rawValue: 1 << 3)
    /// Drops the question mark of an empty query.
    public static let emptyQuery = URLCanonicalization(rawValue: 1 << 4)

    /// Decodes percent-encoded letters, digits, `-`, `.`, `_` and `~` (RFC 3986 §6.2.2.2): `%7Ea` becomes
    /// `~a`. A character stays encoded if it would complete a stray percent sign's escape.
    public static let unreserved = URLCanonicalization(rawValue: 1 << 5)
    /// Removes tracking parameters (`URLTrackingParameters`), and the question mark if none remain.
    public static let trackingParameters = URLCanonicalization(rawValue: 1 << 6)
    /// Sorts query parameters stably by the bytes of their names, and drops empty ones.
    public static let queryOrder = URLCanonicalization(rawValue: 1 << 7)
    /// Drops trailing slashes, except for the root path's.
    public static let trailingSlash = URLCanonicalization(rawValue: 1 << 8)

    /// The five rules that are on by default.
    public static let `default`: URLCanonicalization = [
        .fragment, .defaultPort, .dotSegments, .percentCase, .emptyQuery,
    ]
    /// The rules that rebuild the URL component by component.
    static let rewriting: URLCanonicalization = [
        .unreserved, .trackingParameters, .queryOrder, .trailingSlash,
    ]
}

extension WebURL {
    /// Applies `rules`. Returns `self` if they change nothing, which for the default rules needs no
    /// allocation.
    ///
    /// Idempotent. The result is again in the serialised form of the URL Standard. `tracking` says which
    /// parameters `URLCanonicalization.trackingParameters` removes.
    ///
    /// Complexity: O(n), but O(n log n) with `queryOrder`.
    public func canonicalized(
        _ rules: URLCanonicalization = .default, tracking: URLTrackingParameters = .common
    ) -> WebURL {
        let plain = withPlainRules(rules)
        // Rewriting comes second, so that parameter order does not depend on the case of escapes.
        return rules.isDisjoint(with: .rewriting) ? plain : plain.rewritten(rules, tracking)
    }

    private func withPlainRules(_ rules: URLCanonicalization) -> WebURL {
        let length = href.utf8.count
        let dropsFragment = rules.contains(.fragment) && Int(layout.queryEnd) < length
        let dropsQuestionMark = rules.contains(.emptyQuery) && layout.queryEnd == layout.pathEnd + 1
        let end = dropsFragment ? Int(layout.queryEnd) : length
        let raisesCase = rules.contains(.percentCase) && Self.hasLowerCaseTriplet(href.utf8.span, end)
        guard dropsFragment || dropsQuestionMark || raisesCase else { return self }

        var layout = layout
        // Only the question mark is removed from the middle. Any other removal is a truncation.
        let removed = dropsQuestionMark ? Int(layout.pathEnd) : nil
        if dropsQuestionMark { layout.queryEnd = layout.pathEnd }
        let capacity = end - (dropsQuestionMark ? 1 : 0)
        let source = href
        let result = unsafe String(unsafeUninitializedCapacity: capacity) { buffer in
            var output = unsafe OutputSpan(buffer: buffer, initializedCount: 0)
            Self.copy(source.utf8.span, end, without: removed, raisingCase: raisesCase, to: &output)
            return unsafe output.finalize(for: buffer)
        }
        return WebURL(href: result, layout: layout)
    }

    private static func hasLowerCaseTriplet(_ bytes: Span<UInt8>, _ end: Int) -> Bool {
        var index = unsafe bytes.withUnsafeBufferPointer { bytes -> Int in
            // Most URLs have no percent sign.
            guard end > 0, let start = unsafe UnsafeRawPointer(bytes.baseAddress),
                let found = unsafe memchr(start, Int32(UInt8(ascii: "%")), end)
            else { return end }
            return unsafe UnsafeRawPointer(found) - start
        }
        while index + 2 < end {
            if bytes[index] == UInt8(ascii: "%"), let first = bytes[index + 1].hexDigitValue,
                let second = bytes[index + 2].hexDigitValue
            {
                if bytes[index + 1] != .upperHexDigit(first) || bytes[index + 2] != .upperHexDigit(second) {
                    return true
                }
                index += 3
            } else {
                index += 1
            }
        }
        return false
    }

    private static func copy(
        _ bytes: Span<UInt8>, _ end: Int, without removed: Int?, raisingCase: Bool,
        to output: inout OutputSpan<UInt8>
    ) {
        var index = 0
        while index < end {
            if raisingCase, index + 2 < end, bytes[index] == UInt8(ascii: "%"),
                let first = bytes[index + 1].hexDigitValue, let second = bytes[index + 2].hexDigitValue
            {
                output.appendPercentEncoded(first << 4 | second)
                index += 3
            } else {
                if index != removed { output.append(bytes[index]) }
                index += 1
            }
        }
    }
}
