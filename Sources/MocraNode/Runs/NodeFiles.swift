// The node's state files outside its store. Each is replaced atomically.

import Foundation
import Glibc
import MocraEngine

/// The directory of a node.
///
/// ```
/// data/node.json                 what is paused
/// data/hosts.json                what operators want of hosts
/// data/gates.json                what they say of checks and modules
/// data/settings.json             what is set for some runs beside the file
/// data/audit.jsonl               who changed what by the API
/// data/shared/store/             the records, URLs, logs and dead letters of all runs
/// data/runs/ID/run.json          a copy of a run's record, beside its items
/// data/runs/ID/account           the account of a sharded run, which has no run.json
/// data/schedules/                what the scheduler remembers
/// data/raft/                     the Raft log, unless raft.data_dir is set
/// data/cache/                    the shared cache with the local backend
/// data/response-cache/           answers of sites, for modules that want them kept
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

    /// For root in the directory of somebody else, whose service could not read what root leaves there.
    package var ownerWarning: String? {
        let attributes = try? FileManager.default.attributesOfItem(atPath: path)
        guard geteuid() == 0, let owner = attributes?[.ownerAccountName] as? String, owner != "root" else {
            return nil
        }
        return "running as root, but \(owner) owns \(path): run chown -R \(owner) \(path) afterwards"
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

    /// Errors: `format`, where another version has left a run that is not over, which would fail.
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

    /// Reads what a node reads when it starts, but for stores. Returns the runs that have completed.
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

    /// Nil where there is no such file.
    private func read<Value: Decodable>(_ path: String) throws(NodeError) -> Value? {
        let bytes: [UInt8]?
        do throws(StoreError) {
            bytes = try OwnedFile.read(path)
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
            try OwnedFile.replace(path, Array(try Self.encoder.encode(value)) + [UInt8(ascii: "\n")])
        } catch let error as StoreError {
            throw .store(error)
        } catch {
            // Texts and numbers always have a JSON form.
            throw .damaged(path: path, reason: "\(error)")
        }
    }
}
