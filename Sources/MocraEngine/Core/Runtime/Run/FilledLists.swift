import MocraFastPath

/// Records which of a run's block lists and pattern files have entries. A failed download may leave one
/// empty while the run is stopped, which must not lift its entries.
///
/// ```
/// meta row "filled-lists": the files' names, each followed by a slash
/// ```
/// The names have no directories, because a crawl may move with its lists.
struct FilledLists {
    static let key: [UInt8] = Array("filled-lists".utf8)

    private let filledPaths: [String]
    /// The files without any text.
    let blankPaths: [String]

    init(_ plan: RunPlan) {
        filledPaths = (plan.blockLists?.filledPaths ?? []) + plan.filter.lists.flatMap(\.filledPaths)
        blankPaths = (plan.blockLists?.blankPaths ?? []) + plan.filter.lists.flatMap(\.blankPaths)
    }

    var row: [UInt8] { filledPaths.flatMap { Array("\(Self.name(of: $0))/".utf8) } }

    /// The refusal to resume, if a file that had entries has no text now.
    func refusal(in store: any Store) throws(StoreError) -> EngineError? {
        guard !blankPaths.isEmpty, let row = try store.value(.meta, Self.key) else { return nil }
        let earlier = String(decoding: row, as: UTF8.self).split(separator: "/")
        let emptied = blankPaths.first { path in
            let name = Self.name(of: path)
            return earlier.count { $0 == name } > filledPaths.count { Self.name(of: $0) == name }
        }
        return emptied.map {
            .listRefused(
                "\($0) had entries when the crawl stopped, and is empty now: restore it, or write a comment"
                    + " line into it to lift them")
        }
    }

    private static func name(of path: String) -> Substring { path.split(separator: "/").last ?? "" }
}

extension EngineError {
    static func listRefused(_ message: String) -> EngineError {
        .fetcher(FetchError(kind: .config, code: "BLOCK_LIST", message: message, isRetryable: false))
    }
}
