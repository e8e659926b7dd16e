internal import Foundation
internal import MocraEngine

extension CrawlState {
    /// What a resume would refuse or misread in the files beside a crawl's store.
    package static func faults(in path: String) -> [String] {
        var faults: [String] = []
        func check(_ read: () throws -> Void) {
            do {
                try read()
            } catch {
                faults.append((error as? ExitError)?.message ?? "\(error)")
            }
        }
        check {
            // A program that embeds the engine has a store without a plan, and takes no such lock.
            guard let plan = try plan(in: path) else {
                guard FileManager.default.fileExists(atPath: path + "/lock") else { return }
                throw ExitError(ExitError.disk, "\(planPath(in: path)) is missing, with the crawl's options")
            }
            for record in plan.seedFiles ?? [] { try SeedFile(record, directory: path).forEachLine { _ in } }
        }
        check { _ = try CrawlOverrides(state: path).read() }
        check { _ = try Incarnation(in: path, file: Incarnation.crawlFileName) }
        check { try StoredRun.checkSuffixList(path) }
        return faults
    }
}
