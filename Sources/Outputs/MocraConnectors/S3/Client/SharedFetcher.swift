internal import MocraFastPath
internal import Synchronization

/// An I/O thread for all clients with the same settings. It ends when the last of them is gone.
final class SharedFetcher: Sendable {
    struct Settings: Hashable {
        let timeoutMs: Int
        let caFile: String?
    }

    private struct Reference: Sendable {
        weak var shared: SharedFetcher?
    }

    private static let open: Mutex<[Settings: Reference]> = Mutex([:])

    let fetcher: Fetcher

    private init(_ fetcher: Fetcher) { self.fetcher = fetcher }

    deinit { Task { [fetcher] in await fetcher.shutdown() } }

    static func with(_ settings: Settings, making make: () throws(AWSError) -> Fetcher) throws(AWSError)
        -> SharedFetcher
    {
        try open.withLock { open throws(AWSError) in
            if let shared = open[settings]?.shared { return shared }
            let shared = SharedFetcher(try make())
            open = open.filter { $0.value.shared != nil }
            open[settings] = Reference(shared: shared)
            return shared
        }
    }
}
