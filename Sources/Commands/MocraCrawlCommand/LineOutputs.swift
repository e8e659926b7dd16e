internal import MocraEngine

// The outputs that get JSON Lines although their names promise another format.

extension CrawlPlan {
    func keepsLines(_ output: String) -> Bool {
        lineOutputs.orEmpty.contains {
            OutputFiles.resolved($0) ?? $0 == OutputFiles.resolved(output) ?? output
        }
    }

    /// Call it for a new crawl, with the outputs that it shares with a schedule's other runs.
    mutating func chooseLineOutputs(continuing continued: [String]) {
        lineOutputs = lineOutputs.orEmpty + continued.filter { SinkDestination($0).appendsLines }
    }

    /// For a job, whose outputs only its node opens.
    func printNotesAboutUploads() {
        let places = namedOutputs.filter { RemoteFiles.store(for: $0) != nil }.map(RemoteFiles.place)
        for destination in places.map(SinkDestination.init) where destination.namesJSONFile {
            if let note = destination.linesNote { Terminal.printError("mocra: note: \(note)") }
        }
    }

    /// Call it for a crawl that continues the files of `earlier`.
    mutating func inheritLineOutputs(from earlier: CrawlPlan) {
        lineOutputs = (earlier.lineOutputs ?? earlier.outputs).adding(lineOutputs.orEmpty)
    }
}
