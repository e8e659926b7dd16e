package import MocraFastPath

/// Seed lists that a run reads in batches while it crawls.
///
/// The index covers all of them from the start, so scope and credentials do not depend on how far the run
/// has read.
package struct StreamedSeeds: Sendable {
    package let files: [SeedFile]
    /// Nil for a pipe, whose seeds are not known in advance.
    package let index: SeedIndex?
    package var pipe: PipedInputs?

    var isPiped: Bool { pipe != nil }

    /// The seeds in `files`.
    package var count: Int { files.reduce(0) { $0 + $1.record.count } }

    /// The inputs that have arrived through the pipe; empty if none came within a short wait. Nil at its end.
    func readPipe(countMax: Int) -> SeedBatch? { pipe?.next(countMax: countMax).map(SeedBatch.inputs) }

    /// Called once the run has stored everything that `readPipe` has returned.
    func confirmPiped() { pipe?.confirm() }
}

/// Some of a module's streamed seeds.
enum SeedBatch: Sendable {
    case seeds([Seed])
    case inputs([ListInput])

    /// The size of the batch that follows `count` seeds. A commit writes several rows for each of its hosts,
    /// so a long file's batches grow. A list's do not, because its inputs may be large.
    static func countMax(after count: Int, for module: CompiledModule) -> Int {
        RequestOutlet.batch * (module.isList ? 1 : min(max(1, count / (4 * RequestOutlet.batch)), 4))
    }

    /// The seeds from a byte offset on, and the offset after them. It may block.
    static func read(_ file: SeedFile, at offset: Int, countMax: Int, for module: CompiledModule)
        throws(StoreError) -> (SeedBatch, end: Int)
    {
        guard module.isList else {
            let (seeds, end) = try file.read(at: offset, countMax: countMax)
            return (.seeds(seeds), end)
        }
        let (inputs, end) = try file.readInputs(at: offset, countMax: countMax)
        return (.inputs(inputs), end)
    }

    var count: Int {
        switch self {
        case .seeds(let seeds): seeds.count
        case .inputs(let inputs): inputs.count
        }
    }

    func requests(_ module: CompiledModule) throws -> [Request] {
        switch self {
        case .seeds(let seeds): try module.requests(for: seeds)
        case .inputs(let inputs): try module.requests(for: inputs)
        }
    }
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
                guard canonicalization.mayChange(href: line) else { return index.insertPage(href: line) }
                index.insertPage(try file.url(line).canonicalized(canonicalization))
            }
        }
        index.finish()
        self.init(files: files, index: index)
    }
}

extension URLCanonicalization {
    /// False if the rules leave a serialized URL as it is, so that it need not be parsed. The default ones
    /// change only a fragment, an escape or an empty query.
    fileprivate func mayChange(href: Span<UInt8>) -> Bool {
        !isSubset(of: .default) || href.isEmpty || href[href.count - 1] == UInt8(ascii: "?")
            || href.position(of: UInt8(ascii: "#"), or: UInt8(ascii: "%")) < href.count
    }
}
