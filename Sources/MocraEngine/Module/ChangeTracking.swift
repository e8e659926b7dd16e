import MocraFastPath

/// Makes a module remember its pages from one run to the next, and emit only the items that changed.
///
/// Items get the members `change`, `previous`, `_mocra_key` and `_mocra_id`. The run must be persistent.
/// Raise the module's `version` when its extraction changes, so that every page is read again.
public struct ChangeTracking: Sendable, Equatable {
    /// If set, the run does not end: it revisits each URL at an interval within this range.
    public var revisit: ClosedRange<Duration>?
    /// Whether unchanged items are emitted too. This turns conditional requests off.
    public var writesUnchanged: Bool
    package var rules: ComparisonRules = ComparisonRules()
    /// More members of a built-in module's items that are not compared.
    var ignoredFields: [String] = []

    /// Tracks changes from run to run, or continuously with `revisit`.
    public init(revisit: ClosedRange<Duration>? = nil, writesUnchanged: Bool = false) {
        self.revisit = revisit
        self.writesUnchanged = writesUnchanged
    }

    func applied(to nodes: [ErasedNode]) -> [ErasedNode] { nodes.map { $0.trackingChanges(rules) } }

    package static let revisitAccepted =
        "MIN..MAX with the units s, m, h or d, such as 1h..30d, from 1s to 366d"

    /// Reads `1h..30d`. Nil for any other form.
    package static func revisit(_ text: String) -> ClosedRange<Duration>? {
        let units: [Character: Int] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
        let parts = text.split(separator: "..", omittingEmptySubsequences: false)
        let bounds = parts.compactMap { part -> Int? in
            guard let unit = part.last.flatMap({ units[$0] }), let number = Int(part.dropLast()),
                (1...366 * 86_400 / unit).contains(number)
            else { return nil }
            return number * unit
        }
        guard parts.count == 2, bounds.count == 2, bounds[0] <= bounds[1] else { return nil }
        return Duration.seconds(bounds[0])...Duration.seconds(bounds[1])
    }
}

/// What a conditional request sends back to the server (RFC 9110 §13.1).
struct Validators: Sendable, Equatable {
    var entityTag = ""
    var lastModified = ""

    var isEmpty: Bool { entityTag.isEmpty && lastModified.isEmpty }

    init() {}

    init(_ response: borrowing Response) {
        guard response.status == 200 else { return }
        let modified = response.header("last-modified")
        // A second edit within the same second would have the same validators (RFC 9110 §8.8.2.2).
        if modified != nil, modified == response.header("date") { return }
        (entityTag, lastModified) = (Self.sendable(response.header("etag")), Self.sendable(modified))
    }

    /// Whether a module has made the request conditional itself.
    static func areSet(in request: Request) -> Bool {
        request.headers.contains { $0.name.lowercased().hasPrefix("if-") }
    }

    /// Whether two entity tags differ at most by weakness, or by the suffix that a server adds for a coding.
    static func isSameVersion(_ first: String, _ second: String) -> Bool {
        func version(_ tag: String) -> Substring {
            let text = tag.dropFirst(tag.hasPrefix("W/") ? 2 : 0).filter { $0 != "\"" }
            let coding = ["gzip", "br", "zstd", "deflate", "df"].first {
                text.hasSuffix($0) && "-;".contains(text.dropLast($0.count).last ?? " ")
            }
            return text.dropLast(coding.map { $0.count + 1 } ?? 0)
        }
        return version(first) == version(second)
    }

    private static func sendable(_ value: String?) -> String {
        guard let value, value.utf8.count <= 256, value.utf8.allSatisfy({ (0x20..<0x7F).contains($0) })
        else { return "" }
        return value
    }
}

extension ErasedNode {
    /// The step of a module that tracks changes: it reports validators and a reading, and does not see 304
    /// responses.
    fileprivate func trackingChanges(_ rules: ComparisonRules) -> ErasedNode {
        var outer = self
        outer.parse = { [parse] response, context in
            var output = try await parse(response, context)
            output.validators = Validators(response)
            if output.reading == nil {
                output.reading = PageReading(startOf: response, rules, last: context.lastReading)
            }
            return output
        }
        outer.handleStatus = { [handleStatus] response, context in
            guard response.status == 304, !Validators.areSet(in: response.request) else {
                return try await handleStatus(response, context)
            }
            var output = NodeOutput()
            output.needsReview = false
            return output
        }
        return outer
    }
}
