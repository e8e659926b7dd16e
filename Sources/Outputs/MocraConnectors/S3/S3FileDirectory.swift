internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Chooses the keys of the files that are saved below one URL, and uploads them.
///
/// As on a disk, a URL replaces only its own object, and no name is both a file and a directory. MinIO omits
/// the keys below another object's name from its listings, and no tool could download both.
final class S3FileDirectory: Sendable {
    /// How the uploads in flight use a path. A claim lasts from the check of the bucket to the upload's end.
    private enum Claim {
        case file
        case directory(users: Int)
    }

    private struct State {
        var claims: [String: Claim] = [:]
        /// Paths that have files below them and are no file themselves. They need no further check.
        var knownDirectories: Set<String> = []
    }

    /// How long a page waits for its file's upload before the run fails, unless it has an `UploadPatience`.
    private static let retryMs = 60_000
    private static let knownDirectoriesMax = 10_000
    private static let claimPollMs = 10

    let location: S3Location
    private let objects: S3Objects
    private let state = Mutex(State())

    init(_ location: S3Location) throws(AWSError) {
        self.location = location
        objects = S3Objects(client: try S3Client(location, retryMs: Self.retryMs, sharesThread: true))
    }

    /// Returns the file's path below the URL, and whether that differs from the name that it asked for.
    func save(_ content: FileSlice, as name: FileName, patience: UploadPatience?) async throws(AWSError)
        -> (String, isRenamed: Bool)
    {
        guard let patience else { return try await save(content, as: name) }
        let startedAt = LoopInstant.now()
        let saved: (String, isRenamed: Bool)?
        do {
            saved = try await withThrowingTaskGroup(of: (String, isRenamed: Bool)?.self) { group in
                group.addTask {
                    try await S3Client.$patience.withValue(patience) {
                        try await self.save(content, as: name)
                    }
                }
                group.addTask { [client = objects.client] in
                    while true {
                        try await Task.sleep(for: .milliseconds(250))
                        guard let instant = patience.interruptedAt else { continue }
                        if client.health.isGraceOver(since: max(startedAt, instant), at: .now()) {
                            return nil
                        }
                    }
                }
                defer { group.cancelAll() }
                return try await group.next() ?? nil
            }
        } catch {
            throw error as? AWSError ?? AWSError("the upload was cancelled")
        }
        if let saved { return saved }
        var error = AWSError(objects.client.health.reason)
        error.isAbandoned = true
        throw error
    }

    private func save(_ content: FileSlice, as name: FileName) async throws(AWSError) -> (
        String, isRenamed: Bool
    ) {
        let wanted = fitting(name.directories, before: name.alternative(0))
        var parents: [String] = []
        defer { for path in Self.paths(of: parents) { release(path) } }
        for directory in wanted { parents.append(try await claimDirectory(directory, in: parents)) }
        // A file that is already below another file's name stays there.
        let original = (wanted + [name.alternative(0)]).joined(separator: "/")
        if parents != wanted, try await head(original)?.metadata["source"] == name.source,
            try await place(content, of: name, at: original)
        {
            return (original, false)
        }
        for attempt in 0..<FileName.attemptsMax {
            let last = name.alternative(attempt)
            while parents.count > fitting(parents, before: last).count {
                release(parents.joined(separator: "/"))
                parents.removeLast()
            }
            let path = (parents + [last]).joined(separator: "/")
            guard try await place(content, of: name, at: path) else { continue }
            state.withLock { state in
                if state.knownDirectories.count >= Self.knownDirectoriesMax { state.knownDirectories = [] }
                state.knownDirectories.formUnion(Self.paths(of: parents))
            }
            return (path, attempt > 0 || parents != wanted)
        }
        throw AWSError("all names for a file are taken")
    }

    // MARK: Names

    /// Drops the innermost directories until the key is short enough.
    private func fitting(_ directories: [String], before last: String) -> [String] {
        var bytesLeft = S3Location.keyBytesMax - location.prefix.utf8.count - last.utf8.count
        return Array(
            directories.prefix { directory in
                bytesLeft -= directory.utf8.count + 1
                return bytesLeft >= 0
            })
    }

    /// `a`, `a/b` and `a/b/c` for three directories.
    private static func paths(of directories: [String]) -> [String] {
        directories.indices.map { directories[...$0].joined(separator: "/") }
    }

    private func head(_ path: String) async throws(AWSError) -> S3Objects.Summary? {
        try await objects.head(location.prefix + path)
    }

    /// Returns the directory's name, with a number if a file has the wanted one. The caller releases it.
    private func claimDirectory(_ wanted: String, in parents: [String]) async throws(AWSError) -> String {
        for attempt in 1...FileName.attemptsMax {
            let name = attempt == 1 ? wanted : "\(wanted)-\(attempt)"
            let path = (parents + [name]).joined(separator: "/")
            let isKnown = try await wait { state -> Bool? in
                switch state.claims[path] {
                case .file: return nil
                case .directory(let users): state.claims[path] = .directory(users: users + 1)
                case nil: state.claims[path] = .directory(users: 1)
                }
                return state.knownDirectories.contains(path)
            }
            var isFree = isKnown
            defer { if !isFree { release(path) } }
            if !isFree { isFree = try await head(path) == nil }
            if isFree { return name }
        }
        throw AWSError("all names for a directory are taken")
    }

    /// Uploads the file to `path`, unless the same content is there. Returns false if a directory or another
    /// URL's object has the path.
    private func place(_ content: FileSlice, of name: FileName, at path: String) async throws(AWSError)
        -> Bool
    {
        let isClaimed = try await wait { state -> Bool? in
            if state.knownDirectories.contains(path) { return false }
            guard state.claims[path] == nil else { return nil }
            state.claims[path] = .file
            return true
        }
        guard isClaimed else { return false }
        defer { release(path) }
        let key = location.prefix + path
        // A conditional write also fails when it retries an attempt that had succeeded, so a second iteration
        // checks the key again.
        for _ in 0..<2 {
            let found = try await objects.head(key)
            if let found, found.metadata["source"] != name.source { return false }
            if found?.sha256 == content.hash.description { return true }
            if found == nil, try await objects.hasKeys(below: key + "/") { return false }
            let isStored = try await objects.put(
                key, content, metadata: ["source": name.source], type: name.mediaType,
                replacing: found != nil)
            if isStored { return true }
        }
        return false
    }

    // MARK: Claims

    /// Repeats `attempt` until it has a result. Claims are taken from the top down, so none wait in a cycle.
    private func wait(_ attempt: (inout State) -> Bool?) async throws(AWSError) -> Bool {
        while true {
            if let result = state.withLock({ attempt(&$0) }) { return result }
            guard (try? await Task.sleep(for: .milliseconds(Self.claimPollMs))) != nil else {
                throw AWSError("the upload was cancelled")
            }
        }
    }

    private func release(_ path: String) {
        state.withLock { state in
            if case .directory(let users) = state.claims[path], users > 1 {
                state.claims[path] = .directory(users: users - 1)
            } else {
                state.claims[path] = nil
            }
        }
    }
}
