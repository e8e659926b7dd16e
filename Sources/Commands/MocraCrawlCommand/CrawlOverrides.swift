internal import Foundation
internal import Glibc
package import MocraEngine

/// The overrides that `mocra domains` has set for a crawl. A running crawl watches their file.
///
/// Shape: `hosts.json` in the state directory, as on a node. It outlives the crawl, so that a block also
/// holds for the next crawl there, and for all runs of a schedule.
package struct CrawlOverrides: Sendable {
    private static let pollMs: Int = 200

    /// The state directory, or that of its schedule.
    let directory: String
    private var path: String { directory + "/hosts.json" }

    package init(state: String) {
        let parts = URL(fileURLWithPath: state).standardized.pathComponents
        let isScheduled = parts.dropLast().suffix(2) == ["runs", "crawl"]
        directory = isScheduled ? NSString.path(withComponents: parts.dropLast(3)) : state
    }

    package func read() throws -> [String: HostOrder] {
        guard let bytes = try Self.access({ () throws(StoreError) in try SmallFile.load(path) }) else {
            return [:]
        }
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        guard let orders = try? decoder.decode([String: HostOrder].self, from: Data(bytes)) else {
            throw ExitError(
                ExitError.disk, "\(path) is damaged: restore it, or delete it and set the overrides again")
        }
        return orders
    }

    /// Changes the overrides durably. Concurrent commands take turns.
    package func update(_ change: (inout [String: HostOrder]) throws -> Void) throws {
        // A running schedule holds the lock of the directory itself.
        let lock = unsafe open(directory + "/hosts.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        defer { close(lock) }
        guard flock(lock, LOCK_EX) == 0 else {
            throw ExitError(ExitError.disk, "\(directory) cannot be locked")
        }
        _ = try Self.access { () throws(StoreError) in try DataDirectory.unlock(directory) }
        var orders = try read()
        try change(&orders)
        let encoder = JSONEncoder()
        (encoder.keyEncodingStrategy, encoder.outputFormatting) = (.convertToSnakeCase, .sortedKeys)
        let bytes = Array(try encoder.encode(orders.filter { !$0.value.isEmpty(at: .now()) }))
        try Self.access { () throws(StoreError) in try DurableFile.save(path, bytes) }
    }

    /// Passes each change to the engine, until the task is cancelled.
    ///
    /// - Parameter orders: The engine's `RunOptions.hostOrders`.
    func watch(for engine: Engine, _ orders: HostOrders, isQuiet: Bool) -> Task<Void, Never> {
        let known = orders.all
        if !known.isEmpty, !isQuiet {
            Terminal.printError(
                "mocra: overrides apply (\(known.count)): see mocra domains --state \(directory)")
        }
        return Task.detached { [initial = known] in
            var (known, stamp): ([String: HostOrder], [Int]) = (initial, [])
            while (try? await Task.sleep(for: .milliseconds(Self.pollMs))) != nil {
                guard case let latest = FileStamp.of(path), exchange(&stamp, with: latest) != latest else {
                    continue
                }
                do {
                    let wanted = try read()
                    for name in Set(known.keys).union(wanted.keys) where known[name] != wanted[name] {
                        orders.set(name, wanted[name])
                        await engine.order(changed: name, in: orders)
                    }
                    known = wanted
                } catch {
                    let reason = (error as? ExitError)?.message ?? "\(error)"
                    Terminal.printError("mocra: warning: \(reason); the earlier overrides still apply")
                }
            }
        }
    }

    private static func access<Value>(_ body: () throws(StoreError) -> Value) throws -> Value {
        do throws(StoreError) {
            return try body()
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }
}

extension CrawlState {
    func watchOverrides(for engine: Engine, _ options: RunOptions, isQuiet: Bool) -> Task<Void, Never>? {
        options.hostOrders.map { CrawlOverrides(state: path).watch(for: engine, $0, isQuiet: isQuiet) }
    }
}
