import MocraFastPath

/// The later pages of a large sitemap. As requests they would take many times the memory of its text, so
/// they become requests a slice at a time.
struct MoreEntries: Sendable {
    /// How many entries of a sitemap are requests at once.
    static let sliceCount: Int = 50_000

    /// What all their requests have besides a URL and a priority.
    var template: Request
    private(set) var count: Int = 0
    private(set) var bytes: Int = 0
    private var slices: [RowWriter] = []

    init(like template: Request) { self.template = template }

    var sliceIndices: Range<Int> { slices.indices }

    mutating func append(_ url: WebURL, priority: Int) {
        if count.isMultiple(of: Self.sliceCount) { slices.append(RowWriter()) }
        slices[slices.count - 1].text(url.href)
        slices[slices.count - 1].signed(Int64(priority))
        count += 1
        bytes += url.href.utf8.count
    }

    func requests(inSlice index: Int) -> [Request] {
        let bytes = slices[index].bytes
        var reader = RowReader(unsafe bytes.span.bytes)
        var requests: [Request] = []
        while !reader.isAtEnd {
            guard let url = try? WebURL(reader.text()), let priority = try? reader.signed() else {
                preconditionFailure("a serialized URL does not parse")
            }
            var request = template
            request.url = url
            request.priority = Int(priority)
            requests.append(request)
        }
        return requests
    }
}
