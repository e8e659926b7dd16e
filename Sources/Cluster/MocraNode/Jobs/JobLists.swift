import Foundation
import Glibc
import MocraEngine
import MocraFastPath

/// The files of a node's jobs. They are outside the runs' directories, because every member has a copy.
///
/// ```
/// data/job-lists/ACCOUNT/uploads/ID     an upload that no job has taken yet
/// data/job-lists/ACCOUNT/RUN/           a job's seed copies, ranks and block lists, for all its passes
/// ```
/// Isolation: any thread. Calls block.
struct JobLists: Sendable {
    /// How long an upload waits for its job, and a job's files for their run.
    private static let unusedSeconds: Double = 3_600
    private static let uploadsName: String = "uploads"

    private let root: String

    init(_ files: NodeFiles) { root = files.path + "/job-lists" }

    func directory(of record: RunRecord) -> String {
        "\(directory(ofAccount: record.account))/\(record.pass?.lists ?? record.id)"
    }

    func uploads(of account: String) -> String { "\(directory(ofAccount: account))/\(Self.uploadsName)" }

    /// The job's files that this node lacks.
    func missingFiles(of record: RunRecord) -> [String] {
        (record.job?.files ?? []).filter { !FileManager.default.fileExists(atPath: path($0, of: record)) }
    }

    func path(_ file: String, of record: RunRecord) -> String { "\(directory(of: record))/\(file)" }

    // MARK: Uploads

    /// Appends to an upload, and returns its size. A repeated piece changes nothing. Call it on one thread.
    func append(_ bytes: [UInt8], at offset: Int, to upload: UUIDv7, of account: String, bytesMax: Int) throws
        -> Int
    {
        let folder = uploads(of: account)
        let path = "\(folder)/\(upload)"
        let size = try Self.size(of: path)
        if size > 0, offset + bytes.count == size { return size }
        guard offset == size else {
            throw APIError(
                409, "offset", "the upload has \(size) bytes on this node, and not \(offset)",
                hint: "send all of its pieces to one node, within an hour")
        }
        let used = try Self.names(in: folder).reduce(0) { try $0 + Self.size(of: "\(folder)/\($1)") }
        guard used + bytes.count <= bytesMax else {
            throw APIError(
                413, "upload_size", "the account's uploads exceed \(bytesMax) bytes (jobs.max_upload_size)",
                hint: "compress the list, or put it below one of jobs.prefixes")
        }
        try StoreDirectory(folder).make()
        try DurableFile.extend(bytes, to: path)
        return size + bytes.count
    }

    /// 0 for a missing file.
    private static func size(of path: String) throws(StoreError) -> Int {
        do throws(FileDescriptor.Failure) {
            let file = try FileDescriptor(path, flags: O_RDONLY)
            return withExtendedLifetime(file) { file.sealed?.size ?? lseek(file.number, 0, SEEK_END) }
        } catch {
            guard error.code == ENOENT else { throw .io(path: path, reason: error.reason) }
            return 0
        }
    }

    // MARK: Removal

    /// Removes old uploads. Returns the directories of the jobs that are as old, by run.
    func removeOldUploads() -> [String: String] {
        var old: [String: String] = [:]
        for account in Self.names(in: root) {
            let folder = "\(root)/\(account)/\(Self.uploadsName)"
            for path in Self.names(in: folder).map({ "\(folder)/\($0)" }) where Self.isOld(path) {
                Self.remove(path)
            }
            for run in Self.names(in: "\(root)/\(account)") where run != Self.uploadsName {
                if case let path = "\(root)/\(account)/\(run)", Self.isOld(path) { old[run] = path }
            }
        }
        return old
    }

    /// Returns whether nothing of the account is left.
    func erase(account: String) -> Bool {
        Self.remove(directory(ofAccount: account))
        return !FileManager.default.fileExists(atPath: directory(ofAccount: account))
    }

    static func remove(_ path: String) {
        // The next sweep finds what stays.
        try? FileManager.default.removeItem(atPath: path)
    }

    private func directory(ofAccount account: String) -> String { "\(root)/\(Self.segment(of: account))" }

    /// What `{account}` expands to.
    static func segment(of account: String) -> String {
        var context = SinkContext(directory: nil, isResuming: false)
        context.account = account
        return context.accountSegment
    }

    private static func isOld(_ path: String) -> Bool {
        // A file that cannot be examined stays.
        let changedAt = (try? FileManager.default.attributesOfItem(atPath: path))?[.modificationDate] as? Date
        return changedAt.map { Date.now.timeIntervalSince($0) > unusedSeconds } ?? false
    }

    private static func names(in directory: String) -> [String] {
        // A directory exists only once it has had a file.
        (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    }
}
