/// Adds up warnings by code, subject and severity, in bounded memory.
package struct WarningTable: Sendable, Equatable {
    /// Subjects listed for one code. Further ones are counted together.
    static let subjectsMax = 20
    /// Distinct codes. Further ones are counted together.
    static let codesMax = 64
    /// The length at which a warning's texts are truncated. Units: Unicode scalars.
    private static let textMax = 600
    private static let overflow = "(others)"

    private var byCode: [String: [CrawlWarning]] = [:]

    package init() {}

    var isEmpty: Bool { byCode.isEmpty }

    /// Warnings that change the exit code come first. Then the order is by code and descending count.
    package var sorted: [CrawlWarning] {
        func rank(_ warning: CrawlWarning) -> (Int, String, Int, String) {
            (warning.severity == .warning ? 1 : 0, warning.code, -warning.count, warning.subject)
        }
        return byCode.values.joined().sorted { rank($0) < rank($1) }
    }

    /// Returns the total that the warning went into; nil if it counts nothing.
    @discardableResult
    package mutating func add(_ warning: CrawlWarning) -> CrawlWarning? {
        guard warning.count > 0 else { return nil }
        var new = warning
        (new.code, new.subject) = (Self.shortened(new.code), Self.shortened(new.subject))
        if byCode[new.code] == nil, byCode.count >= Self.codesMax { new.code = Self.overflow }
        var totals = byCode.removeValue(forKey: new.code) ?? []
        defer { byCode[new.code] = totals }
        if !totals.contains(where: { $0.subject == new.subject }),
            totals.count(where: { $0.subject != Self.overflow }) >= Self.subjectsMax
        {
            new.subject = Self.overflow
        }
        if let index = totals.firstIndex(where: { $0.subject == new.subject && $0.severity == new.severity })
        {
            totals[index].count += min(new.count, .max - totals[index].count)
            return totals[index]
        }
        new.example = Self.shortened(new.example)
        (new.cause, new.remedy) = (Self.shortened(new.cause), Self.shortened(new.remedy))
        totals.append(new)
        return new
    }

    package mutating func add(contentsOf warnings: [CrawlWarning]) {
        for warning in warnings { add(warning) }
    }

    /// Removes and returns the warnings of a problem that has been resolved.
    @discardableResult
    package mutating func remove(code: String) -> [CrawlWarning] { byCode.removeValue(forKey: code) ?? [] }

    private static func shortened(_ text: String) -> String {
        text.utf8.count <= textMax ? text : String(text.unicodeScalars.prefix(textMax))
    }
}

extension CrawlWarning {
    /// Adds up warnings as a run does.
    package static func totals(of warnings: [CrawlWarning]) -> [CrawlWarning] {
        var table = WarningTable()
        table.add(contentsOf: warnings)
        return table.sorted
    }
}
