internal import MocraConfiguration

extension S3FileStore: ObjectBucketStore {
    func open(_ url: String) throws(RemoteFileError) -> any ObjectBucket {
        do throws(AWSError) {
            return try S3Bucket(try S3Location(url))
        } catch {
            throw RemoteFileError(url, error.message)
        }
    }
}

/// The objects of a backup destination.
private final class S3Bucket: ObjectBucket {
    private static let retryMs = 20_000

    private let location: S3Location
    private let objects: S3Objects
    private let caller = BlockingCaller()

    init(_ location: S3Location) throws(AWSError) {
        (self.location, objects) = (
            location, S3Objects(client: try S3Client(location, retryMs: Self.retryMs))
        )
    }

    deinit { try? caller.wait { [objects] () async throws(AWSError) in await objects.client.close() } }

    func list(_ prefix: String) throws(RemoteFileError) -> [String] {
        try call(prefix) { objects, key throws(AWSError) in try await objects.list(key) }
            .map { String(decoding: $0.utf8.dropFirst(location.prefix.utf8.count), as: UTF8.self) }
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(RemoteFileError) {
        try call(name) { objects, key throws(AWSError) in
            try await objects.put(key, bytes, type: "application/octet-stream")
        }
    }

    func delete(_ name: String) throws(RemoteFileError) {
        try call(name) { objects, key throws(AWSError) in
            _ = try await objects.client.send(S3Request("DELETE", key))
        }
    }

    func download(_ name: String?, to file: FileDescriptor, bytesMax: Int) throws(RemoteFileError) {
        try call(name) { objects, key throws(AWSError) in
            try await objects.client.download(key, to: file, bytesMax: bytesMax)
        }
    }

    func upload(_ file: FileDescriptor) throws(RemoteFileError) {
        try call(nil) { objects, key throws(AWSError) in
            guard let size = try? file.size() else { throw AWSError("cannot read the file to upload") }
            _ = try await objects.put(key, try await FileSlice.read(file, 0..<size), metadata: [:])
        }
    }

    private func call<Value: Sendable>(
        _ name: String?,
        _ work: @escaping @Sendable (S3Objects, _ key: String) async throws(AWSError) -> Value
    ) throws(RemoteFileError) -> Value {
        let key = name.map { location.prefix + $0 } ?? location.key
        do throws(AWSError) {
            return try caller.wait { [objects] () async throws(AWSError) in try await work(objects, key) }
        } catch {
            let reason = error.code == "NoSuchKey" ? "the object is missing" : error.message
            throw RemoteFileError("s3://\(location.bucket)/\(key)", reason)
        }
    }
}
