package import MocraFastPath
import Synchronization

/// The seeds that an operator has added to the first module of an active run.
///
/// Isolation: any thread.
final class AddedSeeds: Sendable {
    private let indexes: Mutex<[SeedIndex]> = Mutex([])
    /// Spares the lock for a run without any.
    private let hasAny: Atomic<Bool> = Atomic(false)

    func replace(with new: [SeedIndex]) {
        indexes.withLock { $0 = new }
        hasAny.store(true, ordering: .releasing)
    }

    func contains(module: Int = 0, where isMatch: (SeedIndex) -> Bool) -> Bool {
        module == 0 && hasAny.load(ordering: .acquiring) && indexes.withLock { $0 }.contains(where: isMatch)
    }
}

extension SeedIndex {
    /// Checks and indexes the files. Complexity: O(seeds).
    package init(of files: [SeedFile], canonicalization: URLCanonicalization) throws(StoreError) {
        self = try StreamedSeeds(files, canonicalization: canonicalization).index ?? SeedIndex(capacity: 0)
    }
}
