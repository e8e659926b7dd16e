import Glibc
import MocraEngine
import MocraFastPath

/// What a run's record keeps of the request that started a crawl or a batch scrape.
struct ScrapeJob: Codable, Sendable, Equatable {
    let kind: ScrapeRequest.Kind
    /// The request's body. Empty in a cluster's record of a finished job.
    var json: String
    /// The most documents that the job can have.
    let limit: Int
    /// The domains of the job's URLs, by which a cluster places the run.
    let domains: [String]
    /// True if the request's `sitemap` is `only`, and otherwise nil.
    let isSitemapOnly: Bool?

    init(_ request: ScrapeRequest, json: String) {
        (kind, self.json) = (request.kind, json)
        limit = request.kind == .batch ? request.urls.count : request.limit
        isSitemapOnly = request.sitemap == .only ? true : nil
        domains = ModuleTraits.domains(of: request.urls.map(\.href))
    }

    func module(in directory: String) throws(APIError) -> ScrapeModule {
        var module = ScrapeModule(try ScrapeRequest(kind, json: json))
        module.results = JobResults(in: directory)
        return module
    }
}

/// Reads a job's documents from the item file of its run, also while that is being written.
struct JobResults: Sendable {
    /// A position in the file, as the `next` URL of a page has it.
    struct Cursor: Sendable, CustomStringConvertible {
        static let pattern = "^[0-9]{1,15}-[0-9]{1,15}$"

        var documents = 0
        var offset = 0

        var description: String { "\(documents)-\(offset)" }
    }

    /// A page ends once it has this size. Few, large pages keep clients below the rate limit.
    private static let pageBytes = 8 << 20
    private static let chunkBytes = 1 << 20
    private static let lineFeed = UInt8(ascii: "\n")

    private let path: String

    init(in directory: String) { path = directory + "/items.jsonl" }

    func count() async throws -> Int {
        var cursor = Cursor()
        while try await !page(at: &cursor, max: .max).documents.isEmpty {}
        return cursor.documents
    }

    /// Returns the next documents, and moves the cursor past them.
    ///
    /// Errors: `APIError` 409 if the cursor is not at the start of a document; `StoreError`.
    func page(at cursor: inout Cursor, max: Int) async throws -> (documents: [[UInt8]], hasMore: Bool) {
        let offset = cursor.offset
        let page = try await BlockingPool.disk.run { try read(from: offset, max: max) }
        cursor.documents += page.documents.count
        cursor.offset += page.documents.reduce(0) { $0 + $1.count + 1 }
        return page
    }

    private func read(from offset: Int, max: Int) throws -> (documents: [[UInt8]], hasMore: Bool) {
        do {
            let file = try FileDescriptor(path, flags: O_RDONLY | O_CLOEXEC)
            guard try offset == 0 || file.read(from: offset - 1, bytesMax: 1) == [Self.lineFeed] else {
                throw APIError(
                    409, "cursor", "the cursor does not fit the job's results",
                    hint: "the job may have restarted: read from the first page")
            }
            var documents = [[UInt8]]()
            var bytes = 0
            var partial = [UInt8]()
            while true {
                let chunk = try file.read(from: offset + bytes + partial.count, bytesMax: Self.chunkBytes)
                // A line without its end is still being written.
                if chunk.isEmpty { return (documents, false) }
                guard let end = chunk.lastIndex(of: Self.lineFeed) else {
                    partial += chunk
                    continue
                }
                for line in ItemBatch(lines: partial + chunk[...end], count: 0).splitLines {
                    let isFull = !documents.isEmpty && bytes + line.count > Self.pageBytes
                    if isFull || documents.count == max { return (documents, true) }
                    documents.append(Array(line))
                    bytes += line.count + 1
                }
                partial = Array(chunk[(end + 1)...])
            }
        } catch let failure as FileDescriptor.Failure {
            guard failure.code == ENOENT else { throw StoreError.io(path: path, reason: failure.reason) }
            return ([], false)
        }
    }
}

extension JobResults.Cursor {
    init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2,
            parts.allSatisfy({ $0.utf8.count <= 15 && $0.utf8.allSatisfy { (48...57).contains($0) } }),
            let documents = Int(parts[0]), let offset = Int(parts[1])
        else { return nil }
        self.init(documents: documents, offset: offset)
    }
}
