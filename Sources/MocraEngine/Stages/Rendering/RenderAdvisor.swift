import MocraFastPath

/// Learns, for each host and path pattern, whether rendering adds anything to pages that look script-built.
struct RenderAdvisor: Sendable {
    private struct Record {
        var uselessCount = 0
        var skippedCount = 0
        var hasHelped = false
    }

    private static let samplesMin: Int = 3
    /// One of this many skipped pages is rendered anyway, in case the samples were not typical.
    private static let recheckInterval: Int = 50

    private var records = LRUCache<String, Record>(bytesMax: 4 << 20)

    mutating func shouldRender(_ url: WebURL) -> Bool {
        update(url) { record in
            guard !record.hasHelped, record.uselessCount >= Self.samplesMin else { return true }
            record.skippedCount += 1
            return record.skippedCount % Self.recheckInterval == 0
        }
    }

    mutating func rendered(_ url: WebURL, addedContent: Bool) {
        update(url) { record in
            if addedContent { record.hasHelped = true } else { record.uselessCount += 1 }
        }
    }

    private mutating func update<Result>(_ url: WebURL, _ change: (inout Record) -> Result) -> Result {
        let key = Self.pattern(of: url)
        var record = records.value(for: key) ?? Record()
        defer { records.insert(record, for: key, bytes: 200 + key.utf8.count) }
        return change(&record)
    }

    /// The host and directory, with a star for each segment that has a digit.
    private static func pattern(of url: WebURL) -> String {
        let folders = url.path.split(separator: "/", omittingEmptySubsequences: false).dropLast(
            url.path.hasSuffix("/") ? 2 : 1)
        return url.authority
            + folders.map { $0.contains(where: \.isNumber) ? "*" : $0 }.joined(separator: "/")
    }
}
