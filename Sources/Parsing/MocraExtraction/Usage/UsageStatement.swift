/// One statement of a publisher about the use of its content: a line of robots.txt, a header field, a rule of
/// tdmrep.json or a `meta` element.
package struct UsageStatement: Sendable, Equatable {
    package enum Signal: String, Sendable {
        /// draft-ietf-aipref-attach-05 and draft-ietf-aipref-vocab-07.
        case contentUsage = "Content-Usage"
        /// Cloudflare's Content Signals Policy.
        case contentSignal = "Content-Signal"
        /// The W3C's TDM Reservation Protocol.
        case tdmReservation = "tdm-reservation"
        /// `noai` or `noimageai` among the robots directives of a header or a `meta` element.
        case robotsDirective = "robots"
    }

    package enum Source: String, Sendable {
        case robots = "robots.txt"
        case wellKnown = "tdmrep.json"
        case header
        case html
        /// The metadata of a PDF or EPUB file.
        case document
    }

    /// Longer texts are evaluated whole, and stored cut. Units: Unicode scalars.
    static let textMax = 300

    package let signal: Signal
    package let source: Source
    /// The path pattern of a rule in a file. Empty if there is none.
    package let path: String
    /// As the publisher wrote it, including unknown labels.
    package let value: String
    /// The URL of the terms under which mining can be licensed.
    package let policy: String?
    /// The purposes that it forbids, and those that it allows.
    package let reserved: [UsagePurpose]
    package let allowed: [UsagePurpose]
    /// Whether some of it could not be understood.
    package let isMalformed: Bool

    package init(
        _ signal: Signal, _ value: String, from source: Source, path: String = "", policy: String? = nil
    ) {
        let value = Self.trimmed(value)
        (self.signal, self.source) = (signal, source)
        (self.path, self.value, self.policy) = (Self.cut(path), Self.cut(value), policy.map(Self.cut))
        let reading: Reading
        switch signal {
        case .contentUsage: reading = Self.contentUsage(value)
        case .contentSignal: reading = Self.contentSignal(value)
        case .robotsDirective: reading = ([.aiTrain], [], false)
        case .tdmReservation:
            let mining = UsagePurpose.allCases.filter(\.isMining)
            reading = (value == "1" ? mining : [], value == "0" ? mining : [], value != "0" && value != "1")
        }
        (reserved, allowed, isMalformed) = reading
    }

    /// Whether it has a preference about the purpose.
    func mentions(_ purpose: UsagePurpose) -> Bool { reserved.contains(purpose) || allowed.contains(purpose) }

    /// The statement and its place, for a message.
    package var quotation: String {
        let place =
            switch source {
            case .robots, .wellKnown: source.rawValue
            case .header: "the header"
            case .html: "the meta element"
            case .document: "the document's metadata"
            }
        let name = signal == .robotsDirective && source == .header ? "X-Robots-Tag" : signal.rawValue
        return "\(place) \"\(name): \(path.isEmpty ? "" : path + " ")\(value)\""
    }

    /// The approximate size in memory.
    var bytes: Int { 256 + path.utf8.count + value.utf8.count + (policy?.utf8.count ?? 0) }

    // MARK: Values

    private typealias Reading = (reserved: [UsagePurpose], allowed: [UsagePurpose], isMalformed: Bool)

    /// Source: draft-ietf-aipref-vocab-07, "Processing Algorithm".
    private static func contentUsage(_ value: String) -> Reading {
        guard let tokens = StructuredDictionary.tokens(in: value) else { return ([], [], true) }
        var reading: Reading = ([], [], false)
        for purpose in UsagePurpose.allCases {
            switch tokens[purpose.contentUsageLabel] {
            case "n": reading.reserved.append(purpose)
            case "y": reading.allowed.append(purpose)
            case nil: break
            default: reading.isMalformed = true
            }
        }
        return reading
    }

    /// Parses `Content-Signal`. It has no formal grammar, so case, separators and quotes may vary. A purpose
    /// that is both allowed and forbidden is forbidden.
    private static func contentSignal(_ value: String) -> Reading {
        var reading: Reading = ([], [], false)
        let words = value.lowercased().utf8.split { " \t,;=:\"'".utf8.contains($0) }
            .map { String(decoding: $0, as: UTF8.self) }
        for purpose in UsagePurpose.allCases {
            let answers = words.indices.filter { words[$0] == purpose.rawValue }
                .map { $0 + 1 < words.count ? words[$0 + 1] : "" }
            if answers.contains(where: ["no", "n", "disallow"].contains) {
                reading.reserved.append(purpose)
            } else if answers.contains(where: ["yes", "y", "allow"].contains) {
                reading.allowed.append(purpose)
            } else if !answers.isEmpty {
                reading.isMalformed = true
            }
        }
        return reading
    }

    private static func trimmed(_ text: String) -> String {
        var bytes = text.utf8.drop { " \t\r\n".utf8.contains($0) }
        while let last = bytes.last, " \t\r\n".utf8.contains(last) { bytes = bytes.dropLast() }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func cut(_ text: String) -> String {
        text.utf8.count <= textMax ? text : String(text.unicodeScalars.prefix(textMax))
    }
}
