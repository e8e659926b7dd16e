internal import Synchronization

/// Results of searches of one page, so that repeating a search for every row of a list costs nothing.
package final class SearchMemory<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    private let known = Mutex<[Key: Value]>([:])

    private static var countMax: Int { 64 }

    package init() {}

    package subscript(key: Key) -> Value? {
        get { known.withLock { $0[key] } }
        set {
            known.withLock { known in
                if known.count >= Self.countMax { known.removeAll() }
                known[key] = newValue
            }
        }
    }

    /// `search` runs outside the lock, so it may start other searches.
    package func value(for key: Key, _ search: () -> Value) -> Value {
        if let value = self[key] { return value }
        let value = search()
        self[key] = value
        return value
    }
}
