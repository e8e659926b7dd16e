internal import MocraConfiguration
internal import MocraFastPath

/// An object that is sent in chunks, and is invisible until `complete`.
struct MultipartUpload: Codable, Equatable, Sendable {
    private static let chunksMax: Int = 10_000

    let key: String
    let id: String

    init(_ key: String, headers: [HeaderField], _ client: S3Client) async throws(AWSError) {
        var request = S3Request("POST", key, query: ["uploads": ""], headers: headers)
        request.result = "UploadId"
        self.key = key
        id = XMLText(try await client.send(request).body).text("UploadId") ?? ""
    }

    var abortRequest: S3Request { S3Request("DELETE", key, query: ["uploadId": id]) }

    /// Sends as many chunks at once as the client has slots. Returns their ETags in order.
    func send(_ content: FileSlice, chunkBytes: Int, _ client: S3Client) async throws(AWSError) -> [String] {
        let size = max(chunkBytes, content.range.count / Self.chunksMax + 1)
        let end = content.range.upperBound
        let ranges = stride(from: content.range.lowerBound, to: end, by: size).map {
            $0..<min($0 + size, end)
        }
        do {
            return try await withThrowingTaskGroup(of: (Int, String).self) { group in
                for (index, range) in ranges.enumerated() {
                    group.addTask { (index, try await send(range, of: content.file, as: index + 1, client)) }
                }
                var tags = [String](repeating: "", count: ranges.count)
                for try await (index, tag) in group { tags[index] = tag }
                return tags
            }
        } catch {
            throw error as? AWSError ?? AWSError("the upload was cancelled")
        }
    }

    func complete(_ tags: [String], condition: [HeaderField] = [], _ client: S3Client) async throws(AWSError)
    {
        let parts = tags.enumerated().map {
            "<Part><PartNumber>\($0 + 1)</PartNumber><ETag>\(XMLText.escaped($1))</ETag></Part>"
        }
        var request = S3Request(
            "POST", key, query: ["uploadId": id],
            headers: condition + [HeaderField("content-type", "application/xml")])
        request.body = Array("<CompleteMultipartUpload>\(parts.joined())</CompleteMultipartUpload>".utf8)
        request.result = "ETag"
        // An earlier attempt may have succeeded, after which no retry can.
        request.unknownFailuresMax = 3
        _ = try await client.send(request)
    }

    func tryToAbort(_ client: S3Client) async {
        // An upload that stays behind is invisible, and a lifecycle rule removes it.
        _ = try? await client.sendOnce(abortRequest)
    }

    /// A chunk keeps its slot between its attempts, so a store that asks for less load gets it.
    private func send(_ range: Range<Int>, of file: FileDescriptor, as number: Int, _ client: S3Client)
        async throws -> String
    {
        guard await client.uploadSlots.acquire() else { throw CancellationError() }
        defer { client.uploadSlots.release() }
        try Task.checkCancellation()
        var request = S3Request("PUT", key, query: ["partNumber": "\(number)", "uploadId": id])
        request.file = try await FileSlice.read(file, range, onPiece: client.noteProgress)
        return try await client.send(request).header("etag") ?? ""
    }
}
