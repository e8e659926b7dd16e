// The response cache options of `mocra crawl`.
import ArgumentParser
internal import Foundation
internal import MocraEngine

struct CacheOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Cache responses in this directory and revalidate them with conditional requests. Other crawls"
                + " can reuse the cache.", valueName: "directory"))
    var cache: String?
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Use cached responses for this long without revalidation, ignoring cache headers: 10m, 2h, 7d."
                + " Requires --cache.",
            valueName: "time"))
    var cacheTtl: String?

    /// The settings to store with the crawl; nil without `--cache`.
    func plan() throws -> CachePlan? {
        guard let cache else {
            if cacheTtl == nil { return nil }
            throw ExitError(ExitError.wrongUse, "--cache-ttl requires --cache DIR")
        }
        // An absolute path, because the crawl may resume from another directory.
        return CachePlan(
            path: URL(fileURLWithPath: cache).path,
            ttlMs: try cacheTtl.map { try TimeSpan.milliseconds($0, flag: "--cache-ttl") })
    }
}

/// A crawl's response cache settings.
struct CachePlan: Codable, Equatable {
    var path: String
    var ttlMs: Int?

    func open() throws -> ResponseCache {
        try DataDirectory.prepareCache(path)
        var options = ResponseCache.Options()
        if let ttlMs { options.use = .fixed(.milliseconds(ttlMs)) }
        do throws(EngineError) {
            return try ResponseCache(path: path, options: options)
        } catch {
            throw ExitError(error.exitCode, "--cache: \(error)")
        }
    }
}

/// Parses durations in flags.
package enum TimeSpan {
    private static let units: [(Substring, Int)] = [
        ("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000), ("", 1_000),
    ]

    /// Parses `90` (seconds), `90s`, `5m` or `2h`, up to a year.
    package static func milliseconds(_ text: String, flag: String) throws -> Int {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        let suffix = text.dropFirst(digits.count)
        guard let number = Int(digits), number > 0, let unit = units.first(where: { $0.0 == suffix })?.1,
            number <= 366 * 86_400_000 / unit
        else {
            throw ExitError(
                ExitError.wrongUse,
                "\(flag): found \(text.debugDescription), accepted: a positive integer with a unit (ms, s,"
                    + " m, h or d), up to 366d")
        }
        return number * unit
    }
}
