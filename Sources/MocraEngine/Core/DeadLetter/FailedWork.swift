package import MocraFastPath

/// A failed request, with all that is needed to requeue it in any process.
package struct FailedWork: Sendable {
    package var request: Request
    package var module: String
    /// The key of the step that parses the response.
    package var node: String
    package var run: RunIdentifier
    /// The depth from a seed.
    package var depth = 0
    /// The page that linked to it; nil for a seed.
    package var parent: WebURL?
    /// The URLs that redirected to it, oldest first.
    package var redirectChain: [WebURL] = []
    /// The trace context of the run's caller.
    package var trace: TraceContext?

    package init(_ request: Request, module: String, node: String, run: RunIdentifier) {
        self.request = request
        self.module = module
        self.node = node
        self.run = run
    }
}

/// The details of a permanent failure.
package struct FailureRecord: Sendable, Equatable {
    package var kind: ErrorKind
    /// Why it is not retried: `attempts`, `policy`, `poison` and so on.
    package var reason: String
    /// A one-line message for the user.
    package var text: String
    /// The attempts, oldest first.
    package var history: [FailedAttempt] = []
    /// The causes of the last error, outermost first.
    package var causes: [String] = []
    /// The machine on which it failed.
    package var nodeID = ""

    package init(_ kind: ErrorKind, reason: String, text: String) {
        self.kind = kind
        self.reason = reason
        self.text = text
    }
}

extension DeadLetter {
    /// A dead letter keeps only its last N attempts.
    static let historyMax = 64
    /// Large enough for any request or input that a module creates.
    static let limits = EnvelopeLimits(payloadBytesMax: 256 << 20)

    /// The dead letter of a failed request.
    ///
    /// - Parameters:
    ///   - id: The dead letter's id.
    ///   - requestID: The id of the inner envelope, which holds the request.
    ///   - nowMs: Milliseconds since 1970.
    package init(
        _ work: FailedWork, _ failure: FailureRecord, id: UUIDv7, requestID: UUIDv7, nowMs: UInt64
    ) {
        self.init(
            work.envelope(id: requestID, nowMs: nowMs), failure, url: work.request.url, parent: work.parent,
            id: id, nowMs: nowMs)
    }

    /// Wraps the envelope of a failed request or input.
    init(
        _ failed: Envelope, _ failure: FailureRecord, url: WebURL?, parent: WebURL?, id: UUIDv7, nowMs: UInt64
    ) {
        var failed = failed
        failed.attempt = UInt32(clamping: failure.history.count)
        var message = DeadLetterMessage()
        message.reason = failure.reason
        message.error = failure.kind.rawValue
        message.blame = failure.kind.blame
        message.text = failure.text
        message.attempts = UInt32(clamping: failure.history.count)
        message.firstFailed = failure.history.first?.time ?? nowMs
        message.lastFailed = failure.history.last?.time ?? nowMs
        message.envelope = failed.encodedMessagePack()
        message.url = url?.href ?? ""
        message.parent = parent?.href ?? ""
        message.nodeID = failure.nodeID
        message.history = failure.history.suffix(Self.historyMax)
        message.causes = failure.causes
        var carrier = Envelope(
            .deadLetter, namespace: "", module: failed.module, node: failed.node, id: id, created: nowMs)
        carrier.run = failed.run
        self.init(carrier: carrier, message: message)
    }

    /// The failed request.
    ///
    /// Errors: those of decoding the inner envelope; `otherKind` if it holds no request; `invalid` for a bad
    /// URL; `missing` without a run.
    package func work() throws(EnvelopeError) -> FailedWork {
        let failed = try Envelope(message.envelope.span)
        let sent: RequestMessage = try failed.message(limits: Self.limits)
        var request = Request(try Self.url(sent.url, "url"))
        request.method = sent.method
        request.headers = sent.headers
        request.body = sent.body
        request.storedMeta = try Self.meta(sent.meta)
        request.priority = Int(failed.priority)
        request.timeoutMs = sent.timeoutMs == 0 ? nil : Int(sent.timeoutMs)
        request.maxRetries = sent.attemptsMax == 0 ? nil : Int(sent.attemptsMax) - 1
        request.dontFilter = sent.dontFilter
        request.downloader = sent.downloader.isEmpty ? nil : sent.downloader
        request.session = sent.session.isEmpty ? nil : sent.session
        request.idempotencyKey = sent.idempotencyKey
        request.node = failed.node.isEmpty ? nil : NodeKey(failed.node)
        guard let run = failed.run else { throw .missing("run") }
        var work = FailedWork(
            request, module: failed.module, node: failed.node,
            run: RunIdentifier(high: run.high, low: run.low))
        work.depth = Int(sent.depth)
        work.parent = message.parent.isEmpty ? nil : try Self.url(message.parent, "parent")
        for text in sent.redirects { work.redirectChain.append(try Self.url(text, "redirects")) }
        return work
    }

    static func url(_ text: String, _ field: String) throws(EnvelopeError) -> WebURL {
        do throws(URLError) { return try WebURL(text) } catch { throw .invalid(field) }
    }

    private static func meta(_ bytes: [UInt8]) throws(EnvelopeError) -> [String: String] {
        guard !bytes.isEmpty else { return [:] }
        var reader = MessagePackReader(bytes.span)
        var meta: [String: String] = [:]
        do throws(MessagePackError) {
            for _ in 0..<(try reader.readMapHeader()) {
                let key = try reader.readString()
                meta[key] = try reader.readString()
            }
            try reader.finish()
        } catch {
            throw .messagePack(error)
        }
        return meta
    }
}

extension FailedWork {
    fileprivate func envelope(id: UUIDv7, nowMs: UInt64) -> Envelope {
        var message = RequestMessage()
        message.url = request.url.href
        message.method = request.method
        message.headers = request.headers
        message.body = request.body
        message.meta = Self.encoded(request.storedMeta)
        message.depth = UInt32(clamping: depth)
        message.timeoutMs = UInt32(clamping: request.timeoutMs ?? 0)
        message.attemptsMax = request.maxRetries.map { UInt32(clamping: max($0, 0)) &+ 1 } ?? 0
        message.dontFilter = request.dontFilter
        message.downloader = request.downloader ?? ""
        message.session = request.session ?? ""
        message.idempotencyKey = request.idempotencyKey ?? ""
        message.redirects = redirectChain.map(\.href)
        var envelope = Envelope(
            .request, namespace: "", module: module, node: node, id: id, created: nowMs,
            payload: .inline(message.encoded(.messagePack)))
        envelope.priority = Int16(clamping: request.priority)
        envelope.run = UUIDv7(high: run.high, low: run.low)
        envelope.trace = trace
        return envelope
    }

    /// A MessagePack map with sorted keys, so that equal `meta` gives equal bytes.
    private static func encoded(_ meta: [String: String]) -> [UInt8] {
        guard !meta.isEmpty else { return [] }
        let texts = meta.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        return unsafe [UInt8](unsafeUninitializedCapacity: texts + 10 * meta.count + 5) { buffer, count in
            var writer = MessagePackWriter(unsafe buffer.mutableSpan)
            writer.writeMapHeader(count: meta.count)
            for (key, value) in meta.sorted(by: { $0.key < $1.key }) {
                writer.write(key)
                writer.write(value)
            }
            count = writer.count
        }
    }
}
