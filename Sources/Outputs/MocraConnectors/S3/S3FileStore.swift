internal import Dispatch
internal import MocraConfiguration
internal import MocraFastPath

/// Saves files to S3, and downloads seed lists and archives from it.
final class S3FileStore: RemoteFileStore {
    private static let readRetryMs = 10_000
    private static let rangeBytes: Int = 4 << 20

    private let directories: OpenDirectories = OpenDirectories()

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

    func requireObject(_ url: String, key: String) throws(RemoteFileError) {
        try Self.wait(url) { _, objects throws(AWSError) in
            guard try await objects.head(key) == nil else { return }
            // Unlike that to a HEAD request, this response says what is wrong.
            _ = try await Self.range(of: key, from: 0, tag: nil, objects.client).get()
        }
    }

    /// Reads the object in ranges, so that a retry repeats no byte and a slow reader holds no connection.
    func stream(_ url: String, key: String, to pipe: FileDescriptor) throws(RemoteFileError) {
        try Self.wait(url) { _, objects throws(AWSError) in
            var current = try await Self.range(of: key, from: 0, tag: nil, objects.client).get()
            var offset = 0
            while true {
                offset += current.bytes.count
                let (start, last) = (offset, current)
                guard start < last.total else { return try await Self.write(last.bytes, to: pipe) }
                // A child task stays on this thread, while the reader may block the shared pool.
                async let next = Self.range(of: key, from: start, tag: last.tag, objects.client)
                try await Self.write(last.bytes, to: pipe)
                let result = await next
                current = try result.get()
            }
        }
    }

    private static func write(_ bytes: [UInt8], to pipe: FileDescriptor) async throws(AWSError) {
        do throws(FileDescriptor.Failure) {
            try await BlockingPool.disk.run { () throws(FileDescriptor.Failure) in try pipe.write(bytes) }
        } catch {
            throw AWSError("its reader has stopped (\(error.reason))")
        }
    }

    private typealias ObjectRange = (bytes: [UInt8], total: Int, tag: String?)

    /// - Parameter tag: The ETag of the earlier ranges, so that an object that was replaced fails.
    private static func range(of key: String, from start: Int, tag: String?, _ client: S3Client) async
        -> Result<ObjectRange, AWSError>
    {
        var request = S3Request("GET", key)
        request.headers = [HeaderField("range", "bytes=\(start)-\(start + rangeBytes - 1)")]
        if let tag { request.headers.append(HeaderField("if-match", tag)) }
        // An empty object has no first range.
        if start == 0 { request.expected = [416] }
        do throws(AWSError) {
            let response = try await client.send(request)
            if response.status == 416 { return .success(([], 0, nil)) }
            let count = response.body.count
            if response.status == 200, start == 0, !response.isTruncated {
                return .success((response.body, count, nil))
            }
            let parts = (response.header("content-range") ?? "").split(separator: "/")
            guard parts.count == 2, parts[0] == "bytes \(start)-\(start + count - 1)", count > 0,
                let total = Int(parts[1])
            else { throw AWSError("the server did not send the requested range of the object") }
            return .success((response.body, total, response.header("etag")))
        } catch {
            return .failure(error)
        }
    }

    // MARK: Saved files

    func save(
        _ file: FileDescriptor, size: Int, hash: ContentHash, as name: FileName, in directory: String,
        patience: UploadPatience?
    )
        async throws(SinkError) -> SavedFile
    {
        do throws(AWSError) {
            let target = try directories.acquire(directory)
            defer { directories.release(directory) }
            let (path, isRenamed) = try await target.save(
                try await FileSlice.read(file, 0..<size), as: name, patience: patience)
            return SavedFile(
                directory: target.location.place, path: path, size: size, hash: hash, isRenamed: isRenamed)
        } catch {
            let refusal = SinkError.refused(place: RemoteFiles.place(of: directory), reason: error.message)
            if error.isAbandoned { patience?.abandon(with: refusal) }
            throw refusal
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
        case .failure(let error):
            var failure = RemoteFileError(url, error.message)
            failure.isTransient = error.isTransient
            throw failure
        case nil: preconditionFailure("the task ended without a result")
        }
    }
}
