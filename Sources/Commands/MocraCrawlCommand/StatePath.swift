internal import Foundation
internal import MocraEngine
package import MocraFastPath

/// Finds the state directory that a command refers to.
package enum StatePath {
    /// The named directory, or else that of one of `urls`, or else the only one in `.mocra`. For a scheduled
    /// crawl, its latest run.
    package static func find(_ named: String?, near urls: [WebURL] = []) throws -> String {
        if let named {
            if let path = CrawlState.newest(in: named) { return path }
            guard !RunDirectory(named).isShared else {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(named) links to a node's store that is not there: to copy a run out of its data"
                        + " directory, use `mocra backup snapshot`")
            }
            guard !FileManager.default.fileExists(atPath: RunDirectory(named).shardedMarkerPath) else {
                throw ExitError(
                    ExitError.wrongUse,
                    "\(named) has only the output of a sharded run: read its state through a node's API, with"
                        + " GET /why, /dlq/messages or /runs/ID/logs")
            }
            let isNode = FileManager.default.fileExists(atPath: named + "/runs")
            let hint = isNode ? "it is a node's data directory, so use --state \(named)/runs/ID" : known
            throw ExitError(ExitError.wrongUse, "no crawl is stored in \(named): \(hint)")
        }
        if let path = CrawlState.defaultPath(urls).flatMap(CrawlState.newest) { return path }
        let all = CrawlState.all()
        if all.count == 1, let path = CrawlState.newest(in: all[0]) { return path }
        throw ExitError(ExitError.wrongUse, "which crawl? Name its directory with --state DIR (\(known))")
    }

    /// Lists the available state directories, for an error message.
    static var known: String {
        let all = CrawlState.all()
        return all.isEmpty ? "there is none in .mocra" : ".mocra contains \(all.joined(separator: ", "))"
    }
}
