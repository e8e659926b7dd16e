internal import MocraHTTPRules

extension FetchClient {
    /// The content of a request. Except for ``once(_:length:type:)``, it can be sent any number of times, so
    /// retries and redirects work with it.
    public struct Body: Sendable {
        package typealias Pull = @Sendable () async throws -> [UInt8]?

        private enum Storage: Sendable {
            case bytes([UInt8])
            case segments([UploadSegment])
            case replayable(length: Int?, @Sendable () -> Pull)
            case once(length: Int?, SingleUse)
        }

        private let storage: Storage
        /// The default of the request's `Content-Type`.
        public let contentType: String?

        /// No content.
        public static var empty: Body { Body(storage: .bytes([]), contentType: nil) }

        /// Bytes in memory.
        public static func bytes(_ bytes: [UInt8], type: String? = "application/octet-stream") -> Body {
            Body(storage: .bytes(bytes), contentType: type)
        }

        /// Text, as UTF-8.
        public static func text(_ text: String, type: String = "text/plain; charset=utf-8") -> Body {
            .bytes(Array(text.utf8), type: type)
        }

        /// JSON that is already encoded. `MocraClientFoundation` encodes any `Encodable`.
        public static func json(text: String) -> Body { .text(text, type: "application/json") }

        /// Fields as an HTML form sends them.
        public static func form(_ fields: KeyValuePairs<String, String>) -> Body {
            form(fields: fields.map { ($0.key, $0.value) })
        }

        /// Fields that are known only at run time, as an HTML form sends them.
        public static func form(fields: [(String, String)]) -> Body {
            .text(FormEncoding.text(fields.map { (key: $0, value: $1) }), type: FormEncoding.type)
        }

        /// A regular file. Each attempt opens it again, and reads it in chunks.
        public static func file(_ path: String, type: String? = "application/octet-stream") -> Body {
            Body(storage: .segments([.file(path)]), contentType: type)
        }

        /// Fields and files as `multipart/form-data` (RFC 7578).
        public static func multipart(_ parts: [Part]) -> Body {
            // The boundary has 128 random bits, so no content will contain it, by chance or by design.
            let boundary = "mocra-" + String(UInt128.random(in: 0 ... .max), radix: 36)
            var segments: [UploadSegment] = []
            for part in parts {
                let head = FormEncoding.partHead(name: part.name, filename: part.filename, type: part.type)
                segments.add(.bytes("--\(boundary)".utf8 + head))
                segments.add(part.content)
                segments.add(.bytes(Array("\r\n".utf8)))
            }
            segments.add(.bytes(Array("--\(boundary)--\r\n".utf8)))
            let type = "multipart/form-data; boundary=\(boundary)"
            if segments.count == 1, case .bytes(let bytes) = segments[0] { return .bytes(bytes, type: type) }
            return Body(storage: .segments(segments), contentType: type)
        }

        /// Chunks from a sequence that `make` creates for each attempt. Without a length, HTTP/1.1 sends them
        /// with the chunked transfer coding.
        public static func stream<Chunks: AsyncSequence & SendableMetatype>(
            length: Int? = nil, type: String? = "application/octet-stream",
            _ make: @escaping @Sendable () async throws -> Chunks
        ) -> Body where Chunks.Element == [UInt8], Chunks.AsyncIterator: SendableMetatype {
            Body(
                storage: .replayable(length: length) {
                    let iterator = SerialIterator { try await make().makeAsyncIterator() }
                    return { try await iterator.next() }
                }, contentType: type)
        }

        /// Chunks from a sequence that can be read only once, such as the body of an incoming request.
        ///
        /// The call keeps the first MiB, and can resend the body as long as it has read no more. A second
        /// call with this body fails.
        public static func once<Chunks: AsyncSequence & Sendable>(
            _ chunks: Chunks, length: Int? = nil, type: String? = nil
        ) -> Body where Chunks.Element == [UInt8], Chunks.AsyncIterator: SendableMetatype {
            let source = SingleUse {
                let iterator = SerialIterator { chunks.makeAsyncIterator() }
                return { try await iterator.next() }
            }
            return Body(storage: .once(length: length, source), contentType: type)
        }

        /// The content, if it is in memory.
        var inMemory: [UInt8]? {
            if case .bytes(let bytes) = storage { bytes } else { nil }
        }

        var isEmpty: Bool {
            if case .bytes(let bytes) = storage { bytes.isEmpty } else { false }
        }

        /// If the body can be read only once, reserves it for the calling request. Nil for other bodies.
        func claim() throws(FetchError) -> RecordedUpload? {
            guard case .once(_, let source) = storage else { return nil }
            return RecordedUpload(try source.take())
        }

        /// Gives an attempt the content from its start.
        func open(into request: inout FetchRequest, upload: RecordedUpload?) async throws(FetchError) {
            switch storage {
            case .bytes(let bytes):
                request.body = bytes
            case .segments(let segments):
                try await SegmentReader.supply(segments, to: &request)
            case .once(let length, _):
                request.content = upload.map { FetchContent(length: length, next: $0.reader()) }
            case .replayable(let length, let make):
                let pull = make()
                // The loop's thread asks for the chunks, and must not run the caller's code.
                request.content = FetchContent(length: length) {
                    let chunk = try await withTaskExecutorPreference(globalConcurrentExecutor) {
                        try await pull()
                    }
                    try Task.checkCancellation()
                    return chunk
                }
            }
            if let content = request.content, content.length == nil {
                let declared = request.headers.first { $0.isNamed("content-length") }
                request.content?.length = declared.flatMap { Int($0.value) }
            }
        }
    }

    /// A field or file of a multipart body.
    public struct Part: Sendable {
        fileprivate let name: String
        fileprivate let filename: String?
        fileprivate let type: String?
        fileprivate let content: UploadSegment

        /// A text field.
        public static func field(_ name: String, _ value: String, type: String? = nil) -> Part {
            Part(name: name, filename: nil, type: type, content: .bytes(Array(value.utf8)))
        }

        /// A file whose content is in memory.
        public static func file(
            _ name: String, bytes: [UInt8], filename: String, type: String = "application/octet-stream"
        ) -> Part {
            Part(name: name, filename: filename, type: type, content: .bytes(bytes))
        }

        /// A file on disk, which is read in chunks. `filename` defaults to the last component of its path.
        public static func file(
            _ name: String, path: String, filename: String? = nil, type: String = "application/octet-stream"
        ) -> Part {
            let last = path.split(separator: "/").last.map(String.init)
            return Part(name: name, filename: filename ?? last ?? "", type: type, content: .file(path))
        }
    }
}

/// Guard of `@unchecked Sendable`: one upload owns it, and pulls its chunks serially.
private final class SerialIterator<Iterator: AsyncIteratorProtocol>: @unchecked Sendable {
    private let make: () async throws -> Iterator
    private var iterator: Iterator?

    /// `make` runs with the first chunk, so that the call's deadline covers it.
    init(_ make: @escaping () async throws -> Iterator) { self.make = make }

    func next() async throws -> Iterator.Element? {
        if iterator == nil { iterator = try await make() }
        return try await iterator?.next(isolation: #isolation)
    }
}
