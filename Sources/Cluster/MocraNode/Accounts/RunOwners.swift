import Foundation
import Glibc
import MocraEngine
import MocraFastPath

/// Records the account in the directory of a sharded run. Such a directory has no `run.json`, and outlasts
/// the cluster's record if that is evicted.
struct RunOwners {
    let files: NodeFiles

    /// Call it before the run writes output. The next durable write in the directory syncs the entry.
    func record(_ run: RunRecord) throws(StoreError) {
        let path = ownerPath(of: run.id)
        guard !FileManager.default.fileExists(atPath: path) else { return }
        try StoreDirectory(files.directory(of: run.id)).make()
        // An empty file needs no sync of its own.
        if run.account.isEmpty, case let file = unsafe creat(path, 0o600), file >= 0 {
            close(file)
        } else {
            try DurableFile.save(path, Array(run.account.utf8))
        }
    }

    /// The sharded runs on this disk: those of `account`, and those for which an earlier release recorded no
    /// account.
    func shardedRuns(of account: String) throws -> (own: [String], unlabelled: [String]) {
        var (own, unlabelled) = ([String](), [String]())
        let names = try FileManager.default.contentsOfDirectory(atPath: files.path + "/runs")
        for id in names where UUIDv7(id) != nil {
            if let owner = try SmallFile.load(ownerPath(of: id)) {
                if String(decoding: owner, as: UTF8.self) == account { own.append(id) }
            } else if FileManager.default.fileExists(
                atPath: RunDirectory(files.directory(of: id)).shardedMarkerPath)
            {
                unlabelled.append(id)
            }
        }
        return (own, unlabelled)
    }

    private func ownerPath(of id: String) -> String { files.directory(of: id) + "/account" }
}
