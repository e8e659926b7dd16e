extension FetchClient {
    /// A response whose body is in a file.
    public struct Download: FetchResponseHead {
        /// The URL that responded, after any redirects and without credentials.
        public let url: WebURL
        /// The status code, which is 2xx.
        public let status: Int
        /// The headers, which describe the file.
        public let headers: [HeaderField]
        /// The size of the file.
        public let bytes: Int
    }

    /// Saves a response's body as a file, which appears only when it is whole.
    ///
    /// It replaces any file at `path`. After an error or a cancellation, that file is unchanged. Timeouts and
    /// the size limit are those of a stream.
    /// - Errors: ``FetchStatusError`` for a status other than 2xx, and for a 206 without a `Range` header.
    ///   Otherwise `FetchError`, with the code `FILE` if the file cannot be written.
    @discardableResult
    public func download(_ request: Request, to path: String) async throws -> Download {
        // The file is created after the head, so that calls that wait for their turn hold no descriptor.
        try await PendingFile.probe(path)
        let stream: Stream = try await stream(request)
        defer { stream.cancel() }
        guard stream.isSuccess, stream.status != 206 || request.headers.has("range") else {
            throw await stream.statusError()
        }
        return try await PendingFile.write(to: path) { file in
            var bytes: Int = 0
            for try await chunk in stream.body {
                try await file.append(chunk)
                bytes += chunk.count
            }
            return Download(url: stream.url, status: stream.status, headers: stream.headers, bytes: bytes)
        }
    }

    /// Saves the response to a GET request as a file. A body over `bytesMax` is an error.
    @discardableResult
    public func download(
        _ url: some FetchURLConvertible, to path: String, headers: [HeaderField] = [], bytesMax: Int? = nil,
        timeout: Duration? = nil
    ) async throws -> Download {
        var request: Request = try Request(url, headers: headers, timeout: timeout)
        request.bodyBytesMax = bytesMax
        return try await download(request, to: path)
    }
}
