internal import Dispatch
internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Saves files to S3, and downloads seed lists and archives from it.
final class S3FileStore: RemoteFileStore {
    /// How long a page waits for its file's upload before the run fails.
    private static let saveRetryMs = 60_000
    private static let readRetryMs = 10_000

    /// By directory URL. They stay open, since nothing marks the last file of a directory.
    private let writers = Mutex<[String: (location: S3Location, objects: S3Objects)]>([:])

    func refusal(of url: String) -> String? {
        do throws(AWSError) {
            _ = try S3Location(url)
            return nil
        } catch {
            return error.message
        }
    }

    func checkWritable(_ directory: String) throws(RemoteFileError) {
        try Self.wait(directory) { location, objects throws(AWSError) in
            try await objects.checkWritable(location.prefix + "check")
        }
    }

    func list(_ url: String) throws(RemoteFileError) -> [String] {
        try Self.wait(url) { location, objects throws(AWSError) in
            location.prefix == location.key ? try await objects.list(location.key) : [location.key]
        }
    }

    func download(_ url: String, key: String?, to file: FileDescriptor, bytesMax: Int) throws(RemoteFileError)
    {
        try Self.wait(url) { location, objects throws(AWSError) in
            guard key != nil || location.prefix != location.key else {
                throw AWSError("expected the URL of an object, not of a directory")
            }
            try await objects.client.download(key ?? location.key, to: file, bytesMax: bytesMax)
        }
    }

    // MARK: Saved files

    /// As on a disk, a URL replaces its own object and never another one.
    func save(_ file: FileDescriptor, size: Int, hash: ContentHash, as name: FileName, in directory: String)
        async throws(SinkError) -> SavedFile
    {
        do throws(AWSError) {
            let (location, objects) = try writer(for: directory)
            let content = FileSlice(file: file, range: 0..<size, hash: hash)
            for attempt in 0..<FileName.attemptsMax {
                var parts = name.directories + [name.alternative(attempt)]
                let bytesMax = S3Location.keyBytesMax - location.prefix.utf8.count
                while parts.joined(separator: "/").utf8.count > bytesMax { parts.remove(at: parts.count - 2) }
                let path = parts.joined(separator: "/")
                if try await place(content, of: name.source, at: location.prefix + path, objects) {
                    return SavedFile(
                        directory: location.place, path: path, size: size, hash: hash, isRenamed: attempt > 0)
                }
            }
            throw AWSError("all names for a file are taken")
        } catch {
            throw .refused(place: RemoteFiles.place(of: directory), reason: error.message)
        }
    }

    /// Returns false if another URL's object has the key.
    private func place(_ content: FileSlice, of source: String, at key: String, _ objects: S3Objects)
        async throws(AWSError) -> Bool
    {
        // The condition also fails for a retry whose first attempt succeeded, so the key is checked twice.
        for _ in 0..<2 {
            let found = try await objects.head(key)
            if let found, found.metadata["source"] != source { return false }
            if found?.sha256 == content.hash.description { return true }
            if try await objects.put(key, content, metadata: ["source": source], replacing: found != nil) {
                return true
            }
        }
        return false
    }

    private func writer(for directory: String) throws(AWSError) -> (location: S3Location, objects: S3Objects)
    {
        try writers.withLock { writers throws(AWSError) in
            if let writer = writers[directory] { return writer }
            let location = try S3Location(directory)
            let writer = (location, S3Objects(client: try S3Client(location, retryMs: Self.saveRetryMs)))
            writers[directory] = writer
            return writer
        }
    }

    // MARK: Blocking calls

    /// Runs `work` on a thread of its own, because the caller may block the only thread of the shared pool.
    private static func wait<Value: Sendable>(
        _ url: String, _ work: @escaping @Sendable (S3Location, S3Objects) async throws(AWSError) -> Value
    ) throws(RemoteFileError) -> Value {
        let (thread, done) = (NamedThread(name: "mocra-s3"), DispatchSemaphore(value: 0))
        let result = CallbackSlot<Result<Value, AWSError>>()
        Task.detached(executorPreference: NamedThreadTasks(thread)) {
            var client: S3Client?
            do throws(AWSError) {
                let location = try S3Location(url)
                let opened = try S3Client(location, retryMs: readRetryMs)
                client = opened
                result.callback = .success(try await work(location, S3Objects(client: opened)))
            } catch {
                result.callback = .failure(error)
            }
            await client?.close()
            done.signal()
        }
        done.wait()
        thread.stop()
        switch result.callback {
        case .success(let value): return value
        case .failure(let error): throw RemoteFileError(url, error.message)
        case nil: preconditionFailure("the task ended without a result")
        }
    }
}
