import Glibc
import HTTPTypes
import MocraEngine

/// Shows the latest items in a run's own directory, where the default sink writes them.
struct ItemRoutes: RouteGroup {
    static let pattern = "/runs/{id}/items"
    /// How much of the file's end is read.
    private static let windowBytes = 1 << 20

    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: Self.pattern, access: .read, scope: .run,
                text: "List the last items, up to 1 MiB, in a run's `items.jsonl`. Each is a string of JSON.",
                parameters: [.limit], others: [(404, "Run not found.")],
                answers: (200, .object([.init("items", .array(.string))])), handle: latest)
        ]
    }

    private func latest(_ call: APICall) async throws -> APIResponse {
        let (id, limit) = (try call.runID(), try call.limit())
        guard await node.runIndex.account(of: id) != nil else { throw NodeError.noRun(id) }
        let path = manager.files.directory(of: id) + "/items.jsonl"
        let lines = try await BlockingPool.disk.run { try Self.lastLines(of: path) }
        return try .json(["items": lines.suffix(limit).map { String(decoding: $0, as: UTF8.self) }])
    }

    /// The complete lines in the file's last `windowBytes`. Empty if the file is missing, because the run has
    /// not started or writes to other sinks.
    private static func lastLines(of path: String) throws(StoreError) -> [ArraySlice<UInt8>] {
        do throws(FileDescriptor.Failure) {
            let file = try FileDescriptor(path, flags: O_RDONLY)
            let start = max(0, (file.sealed?.size ?? lseek(file.number, 0, SEEK_END)) - windowBytes)
            let lines = try file.read(from: start, bytesMax: windowBytes)
                .split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            // The first line may start before the window, and the last one has no end yet.
            return Array(lines.dropFirst(start > 0 ? 1 : 0).dropLast())
        } catch {
            guard error.code == ENOENT else { throw .io(path: path, reason: error.reason) }
            return []
        }
    }
}
