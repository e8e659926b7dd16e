package import MocraFastPath

/// Seed lists that a run reads in batches while it crawls.
///
/// The index covers all of them from the start, so scope and credentials do not depend on how far the run
/// has read.
package struct StreamedSeeds: Sendable {
    let files: [SeedFile]
    /// Nil for a pipe, whose seeds are not known in advance.
    let index: SeedIndex?
    var pipe: PipedInputs?
}

extension StreamedSeeds {
    /// For a list only, which needs no scope.
    package init(_ pipe: PipedInputs) { self.init(files: [], index: nil, pipe: pipe) }

    /// Checks and indexes the files. Complexity: O(seeds).
    ///
    /// - Parameter canonicalization: The rules of the run that will crawl them.
    package init(_ files: [SeedFile], canonicalization: URLCanonicalization) throws(StoreError) {
        var index = SeedIndex(capacity: files.reduce(0) { $0 + $1.record.count })
        for file in files {
            try file.forEachLine { line throws(StoreError) in
                guard !index.insertOrigin(of: line) else { return }
                index.insertPage(try file.url(line).canonicalized(canonicalization))
            }
        }
        index.finish()
        self.init(files: files, index: index)
    }
}
