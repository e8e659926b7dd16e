internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Operations on the objects of a bucket, some of which take several requests.
struct S3Objects: Sendable {
    /// What `head` finds.
    struct Summary: Sendable {
        var bytes: Int
        var sha256: String?
        /// What `put` was given, and other user metadata.
        var metadata: [String: String]
    }

    /// A smaller object takes one request, and so leaves nothing behind if the process is killed.
    private static let multipartBytes = 256 << 20
    private static let chunkBytes = 64 << 20
    private static let metadataPrefix = "x-amz-meta-mocra-"

    let client: S3Client

    /// Checks that the key could be written, without creating an object.
    func checkWritable(_ key: String) async throws(AWSError) {
        try await MultipartUpload(key, headers: [], client).tryToAbort(client)
    }

    /// - Parameter isOptional: Whether an unknown error goes to the caller, who can do without the object.
    func put(_ key: String, _ bytes: [UInt8], type: String, isOptional: Bool = false) async throws(AWSError) {
        var request = S3Request("PUT", key, headers: [HeaderField("content-type", type)])
        request.body = bytes
        if isOptional { request.unknownFailuresMax = 0 }
        _ = try await client.send(request)
    }

    /// Uploads a file. Returns false if the key exists and `replacing` is false.
    ///
    /// A store without conditional writes is asked for the key first, which leaves a race with other writers.
    func put(
        _ key: String, _ content: FileSlice, metadata: [String: String], type: String? = nil,
        replacing: Bool = true
    ) async throws(AWSError) -> Bool {
        let headers = Self.headers(of: content, metadata: metadata, type: type)
        if !replacing, client.supportsConditionalWrites.load(ordering: .relaxed) {
            do throws(AWSError) {
                return try await upload(key, content, headers: headers, replacing: false)
            } catch {
                guard error.status == 501 else { throw error }
                client.supportsConditionalWrites.store(false, ordering: .relaxed)
            }
        }
        if !replacing, try await head(key) != nil { return false }
        return try await upload(key, content, headers: headers, replacing: true)
    }

    static func headers(of content: FileSlice, metadata: [String: String], type: String? = nil)
        -> [HeaderField]
    {
        metadata.map { HeaderField(metadataPrefix + $0.key, $0.value) } + [
            HeaderField(metadataPrefix + "sha256", content.hash.description),
            HeaderField("content-type", type ?? "application/octet-stream"),
        ]
    }

    private func upload(_ key: String, _ content: FileSlice, headers: [HeaderField], replacing: Bool)
        async throws(AWSError) -> Bool
    {
        let condition = replacing ? [] : [HeaderField("if-none-match", "*")]
        guard content.range.count > Self.multipartBytes else {
            var request = S3Request("PUT", key, headers: headers + condition)
            (request.file, request.expected) = (content, replacing ? [] : [412])
            return try await client.send(request).status != 412
        }
        var restarts = 0
        while true {
            let upload = try await MultipartUpload(key, headers: headers, client)
            do throws(AWSError) {
                let tags = try await upload.send(content, chunkBytes: Self.chunkBytes, client)
                try await upload.complete(tags, condition: condition, client)
                return true
            } catch {
                await upload.tryToAbort(client)
                if error.status == 412 { return false }
                guard error.code == "NoSuchUpload" || error.isUnknown, restarts < 2 else { throw error }
                // Either the response to the completion was lost, or the server has dropped the upload.
                if try await head(key)?.sha256 == content.hash.description { return true }
                restarts += 1
            }
        }
    }

    /// Nil if the object is missing or may not be read, which S3 does not always distinguish.
    func head(_ key: String) async throws(AWSError) -> Summary? {
        var request = S3Request("HEAD", key)
        // A 400 counts as missing too: a HEAD response has no body that could explain the error.
        request.expected = [400, 403, 404]
        let response = try await client.send(request)
        guard response.status == 200 else { return nil }
        var metadata: [String: String] = [:]
        for field in response.headers where field.name.lowercased().hasPrefix(Self.metadataPrefix) {
            metadata[field.name.dropFirst(Self.metadataPrefix.count).lowercased()] = field.value
        }
        return Summary(
            bytes: response.header("content-length").flatMap { Int($0) } ?? 0, sha256: metadata["sha256"],
            metadata: metadata)
    }

    /// All keys that begin with `prefix`, in order.
    func list(_ prefix: String) async throws(AWSError) -> [String] {
        var request = S3Request("GET", "", query: ["list-type": "2", "prefix": prefix])
        var keys: [String] = []
        while true {
            let page = XMLText(try await client.send(request).body)
            keys += page.texts("Key")
            let (isTruncated, token) = (page.text("IsTruncated"), page.text("NextContinuationToken"))
            if isTruncated == "false" { return keys }
            guard let token, request.query.updateValue(token, forKey: "continuation-token") != token else {
                throw AWSError("the server's list of objects is incomplete")
            }
        }
    }

    /// Whether any key begins with `prefix`. False if the bucket may not be listed.
    func hasKeys(below prefix: String) async throws(AWSError) -> Bool {
        var request = S3Request("GET", "", query: ["list-type": "2", "max-keys": "1", "prefix": prefix])
        request.expected = [403]
        let response = try await client.send(request)
        return response.status == 200 && XMLText(response.body).text("Key") != nil
    }

    /// Returns whether the key is gone. The credentials need not allow that.
    func tryToDelete(_ key: String) async -> Bool {
        (try? await client.send(S3Request("DELETE", key))) != nil
    }
}
