import Foundation
import Glibc
import MocraEngine

/// A node's data directory. The JSON state files are replaced atomically.
///
/// ```
/// data/node.json                 the paused scopes
/// data/hosts.json                operators' host overrides
/// data/pinned-suffixes.dat       the runs' public suffix list
/// data/gates.json                operators' overrides of checks and modules
/// data/settings.json             the entries of `/config`
/// data/audit.jsonl               the audit log
/// data/shared/store/             the records, URLs, logs and dead letters of all runs
/// data/runs/ID/run.json          a copy of a run's record, beside its items
/// data/runs/ID/account           the account of a sharded run, which has no run.json
/// data/job-lists/                the lists of jobs, as `JobLists` describes them
/// data/schedules/                the scheduler's state
/// data/raft/                     the Raft log, unless raft.data_dir is set
/// data/cache/                    the shared cache with the local backend
/// data/response-cache/           the HTTP response cache
/// ```
package struct NodeFiles: Sendable {
    private struct Control: Codable {
        var paused: [String] = []
    }

    let path: String

    package init(path: String) { self.path = path }

    func directory(of run: String) -> String { "\(path)/runs/\(run)" }

    var schedules: String { path + "/schedules" }
    var responseCache: String { path + "/response-cache" }
    var sharedCache: String { path + "/" + SharedCache.directoryName }
    var audit: String { path + "/audit.jsonl" }

    static var encoder: JSONEncoder {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return encoder
    }

    static var decoder: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        return decoder
    }

    /// A warning if root runs in another user's directory, since that user could not read root's new files.
    package var ownerWarning: String? {
        let attributes = try? FileManager.default.attributesOfItem(atPath: path)
        guard geteuid() == 0, let owner = attributes?[.ownerAccountName] as? String, owner != "root" else {
            return nil
        }
        return "running as root, but \(owner) owns \(path): run chown -R \(owner) \(path) afterwards"
    }

    /// Checks that the runs can resume, and gives the process the public suffix list that they all share.
    func prepare(for records: [RunRecord], isInCluster: Bool, warn: (String) -> Void) throws(NodeError) {
        try checkFormats(of: records)
        let budgeted = try orders().filter { $0.value.maxPages != nil }.map(\.key)
        do throws(StoreError) {
            var list = try PinnedSuffixList(of: path)
            var warning: String?
            if isInCluster {
                list.useNamedOrBuiltIn()
            } else if records.contains(where: { $0.starts > 0 && !$0.state.isOver }) {
                warning = try list.resume()
            } else {
                warning = list.renew(budgeted: budgeted)
            }
            try list.save()
            if let warning { warn(warning) }
        } catch {
            throw .store(error)
        }
    }

    // MARK: Reading

    /// The runs as their `run.json` files show them.
    func records() throws(NodeError) -> [RunRecord] {
        let folder = path + "/runs"
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        var records: [RunRecord] = []
        for name in names.sorted() {
            guard let record: RunRecord = try read("\(folder)/\(name)/run.json") else { continue }
            records.append(record)
        }
        return records
    }

    /// Errors: `format` if an unfinished run has a store that this version could not resume.
    func checkFormats(of records: [RunRecord]) throws(NodeError) {
        do throws(StoreError) {
            for record in records
            where record.starts > 0 && !record.state.isOver
                && RunDirectory(directory(of: record.id)).hasOwnStore
            {
                try StoredRun.checkFormat(directory(of: record.id))
            }
        } catch {
            throw .store(error)
        }
    }

    /// Reads the state files that a starting node reads, but no store. Returns the ids of the completed runs.
    ///
    /// Errors: `damaged`, `store`.
    package func verify() throws(NodeError) -> [String] {
        _ = try (paused(), orders(), gates(), settings())
        return try records().filter { $0.state == .completed }.map(\.id)
    }

    func paused() throws(NodeError) -> Set<PauseScope> {
        let control: Control? = try read(path + "/node.json")
        return Set((control?.paused ?? []).compactMap(PauseScope.init))
    }

    func orders() throws(NodeError) -> [String: HostOrder] { try read(path + "/hosts.json") ?? [:] }

    func gates() throws(NodeError) -> [String: NodeGates.Word] { try read(path + "/gates.json") ?? [:] }

    func settings() throws(NodeError) -> NodeSettings.Table {
        try read(path + "/settings.json") ?? NodeSettings.Table()
    }

    /// Nil if the file does not exist.
    private func read<Value: Decodable>(_ path: String) throws(NodeError) -> Value? {
        let bytes: [UInt8]?
        do throws(StoreError) {
            bytes = try SmallFile.load(path)
        } catch {
            throw .store(error)
        }
        guard let bytes else { return nil }
        return try Self.decode(bytes, from: path)
    }

    static func decode<Value: Decodable>(_ bytes: [UInt8], from path: String) throws(NodeError) -> Value {
        do {
            return try decoder.decode(Value.self, from: Data(bytes))
        } catch {
            throw .damaged(path: path, reason: "invalid or unexpected JSON")
        }
    }

    // MARK: Writing

    func write(_ paused: Set<PauseScope>) throws(NodeError) {
        try write(Control(paused: paused.map(\.description).sorted()), to: path + "/node.json")
    }

    func write(_ orders: [String: HostOrder]) throws(NodeError) {
        try write(orders, to: path + "/hosts.json")
    }

    func write(_ gates: [String: NodeGates.Word]) throws(NodeError) {
        try write(gates, to: path + "/gates.json")
    }

    func write(_ settings: NodeSettings.Table) throws(NodeError) {
        try write(settings, to: path + "/settings.json")
    }

    private func write(_ value: some Encodable, to path: String) throws(NodeError) {
        do {
            try DurableFile.save(path, Array(try Self.encoder.encode(value)) + [UInt8(ascii: "\n")])
        } catch let error as StoreError {
            throw .store(error)
        } catch {
            // Not expected: strings and numbers always encode.
            throw .damaged(path: path, reason: "\(error)")
        }
    }
}
