import Synchronization

/// Facts about a run that stay true once they are known, also after a resume.
///
/// ```
/// meta row "mark/" name: 1
/// ```
/// Isolation: any thread.
package final class RunMarks: Sendable {
    private static let prefix: String = "mark"

    private let names: Mutex<Set<String>>
    private let persist: @Sendable (_ key: [UInt8]) -> Void

    package init(_ stored: Set<String>, persist: @escaping @Sendable (_ key: [UInt8]) -> Void) {
        names = Mutex(stored)
        self.persist = persist
    }

    static func stored(in store: any Store) throws(StoreError) -> Set<String> {
        var names: Set<String> = []
        try store.scanMeta(prefix) { key, _ throws(RowError) in
            names.insert(String(decoding: key.dropFirst(prefix.utf8.count + 1), as: UTF8.self))
            return true
        }
        return names
    }

    package func insert(_ name: String) {
        if names.withLock({ $0.insert(name).inserted }) { persist(Array("\(Self.prefix)/\(name)".utf8)) }
    }

    package func contains(_ name: String) -> Bool { names.withLock { $0.contains(name) } }

    package func contains(prefix: String) -> Bool { names.withLock { $0.contains { $0.hasPrefix(prefix) } } }
}
