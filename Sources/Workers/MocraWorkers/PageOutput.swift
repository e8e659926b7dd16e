import MocraEngine
import MocraFastPath

/// Turns a worker's reply for a page into the step's output.
///
/// An exception keeps the output that precedes it. The page's dead letter lists digests of that output, so
/// that requeuing it adds only what was missing.
struct PageOutput {
    private static let digestBytes: Int = 8
    /// Bounds the size of a dead letter. A failed page with more output is dropped as a whole.
    private static let digestsMax: Int = 20_000

    private let page: Request
    private var output = NodeOutput()
    private var failure: String?
    /// By digest, how many copies earlier attempts committed that this attempt has yet to skip.
    private var committed: [Substring: Int] = [:]
    /// The items and unfiltered requests that were added, each as the text that its digest covers.
    private var added: [String] = []
    private var isEmpty: Bool = true

    init(_ reply: WorkerOutput, for page: Request) {
        (self.page, failure) = (page, reply.failure)
        for digest in page.meta[MetaKey.written]?.split(separator: " ") ?? [] {
            committed[digest, default: 0] += 1
        }
        for text in reply.items {
            do throws(WorkerError) { try add(item: text) } catch { failure = failure ?? error.description }
        }
        for request in reply.requests {
            do throws(WorkerError) { try add(request) } catch { failure = failure ?? error.description }
        }
        for warning in reply.warnings { output.warn(CrawlWarning(warning, example: page.url.href)) }
        if reply.stopsRun { output.stop() }
    }

    /// - Parameter keepsParts: Whether a page may commit a part of its output.
    func finish(keepsParts: Bool) throws(CallbackFailure) -> NodeOutput {
        guard let failure else { return output }
        guard keepsParts, !isEmpty, added.count <= Self.digestsMax else { throw CallbackFailure(failure) }
        let digests = [page.meta[MetaKey.written]].compactMap(\.self) + added.map(Self.digest)
        var output = output
        output.failure = CallbackFailure(failure, meta: [MetaKey.written: digests.joined(separator: " ")])
        output.warn(
            CrawlWarning("spider_exception", example: page.url.href))
        return output
    }

    private mutating func add(item text: String) throws(WorkerError) {
        let item = try ItemText(text)
        guard isNew(text) else { return }
        output.emit(item)
        isEmpty = false
    }

    private mutating func add(_ given: WorkerRequest) throws(WorkerError) {
        guard let request = try given.request(on: page.url) else {
            return output.warn(.invalidURL(given.url))
        }
        if let warning = GivenCookies(of: request).warning { output.warn(warning) }
        // The frontier drops the repeats of other requests.
        if request.dontFilter {
            let identity = request.identity(namespace: 0)
            guard isNew("\(identity.high) \(identity.low)") else { return }
        }
        output.follow(request)
        isEmpty = false
    }

    private mutating func isNew(_ text: String) -> Bool {
        if !committed.isEmpty, case let digest = Self.digest(text)[...], let count = committed[digest] {
            committed[digest] = count > 1 ? count - 1 : nil
            return false
        }
        added.append(text)
        return true
    }

    private static func digest(_ text: String) -> String {
        let bytes = ContentHash(of: Array(text.utf8).span).bytes.prefix(digestBytes)
        return String(bytes.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }, radix: 36)
    }
}

/// An item that a worker has encoded. It is checked, because sinks take each line for a JSON object.
private struct ItemText: JSONRepresentable {
    private let bytes: [UInt8]

    init(_ text: String) throws(WorkerError) {
        bytes = Array(text.utf8)
        guard bytes.first == UInt8(ascii: "{"), bytes.last == UInt8(ascii: "}"),
            !bytes.contains(where: { $0 < 0x20 })
        else { throw WorkerError("an item is not a JSON object on one line") }
        do throws(ExtractionError) {
            _ = try JSONDocument(text)
        } catch {
            throw WorkerError("an item is not valid JSON: \(error)")
        }
    }

    func writeJSON(to writer: inout JSONWriter) { writer.raw(bytes.span) }
}

extension CrawlWarning {
    init(_ warning: WorkerOutput.Warning, example: String = "") {
        self.init(
            code: warning.code, subject: warning.subject, example: example, cause: warning.cause,
            remedy: warning.remedy)
    }

    static func invalidURL(_ text: String) -> CrawlWarning {
        CrawlWarning("spider_invalid_url", example: Redaction.text(String(text.prefix(200))))
    }
}
