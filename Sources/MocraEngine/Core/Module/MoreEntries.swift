import MocraFastPath

/// The later entries of a large sitemap. As requests they would take many times the memory of its text, so
/// they become requests a slice at a time.
package struct MoreEntries: Sendable {
    private struct Slice: Sendable {
        /// Each entry's URL, priority and template: 0 for the usual one, or its number among `others`.
        var rows: RowWriter = RowWriter()
        var others: [Request] = []
    }

    /// How many entries of a sitemap are requests at once.
    package static let sliceCount: Int = 50_000
    /// How many of a slice's latest templates an entry is compared with.
    private static let comparisonsMax: Int = 8

    /// The request that an entry copies, with its own URL and priority, unless its slice has another for it.
    private var template: Request
    package private(set) var count: Int = 0
    package private(set) var bytes: Int = 0
    private var slices: [Slice] = []

    package init(like template: Request) { self.template = template }

    var sliceIndices: Range<Int> { slices.indices }

    package mutating func append(_ request: Request) {
        if count.isMultiple(of: Self.sliceCount) { slices.append(Slice()) }
        let last = slices.count - 1
        var number = 0
        if !Self.areAlike(request, template) {
            let known = slices[last].others.suffix(Self.comparisonsMax).lastIndex {
                Self.areAlike(request, $0)
            }
            if known == nil { slices[last].others.append(request) }
            number = known.map { $0 + 1 } ?? slices[last].others.count
        }
        slices[last].rows.text(request.url.href)
        slices[last].rows.signed(Int64(request.priority))
        slices[last].rows.signed(Int64(number))
        count += 1
        bytes += request.url.href.utf8.count
    }

    /// Compares what may differ among the entries of one sitemap: their step, and what their origin may get.
    private static func areAlike(_ one: Request, _ other: Request) -> Bool {
        one.node == other.node && one.meta == other.meta && one.notes == other.notes
            && one.headers == other.headers && one.body == other.body && one.dontFilter == other.dontFilter
    }

    /// Changes all requests. `change` must not depend on their URLs.
    mutating func changeAll(_ change: (inout Request) -> Void) {
        change(&template)
        for slice in slices.indices {
            for other in slices[slice].others.indices { change(&slices[slice].others[other]) }
        }
    }

    func requests(inSlice index: Int) -> [Request] {
        let bytes = slices[index].rows.bytes
        var reader = RowReader(unsafe bytes.span.bytes)
        var requests: [Request] = []
        while !reader.isAtEnd {
            guard let url = try? WebURL(reader.text()), let priority = try? reader.signed(),
                let number = try? reader.signed()
            else {
                preconditionFailure("a serialized URL does not parse")
            }
            var request = number == 0 ? template : slices[index].others[Int(number) - 1]
            request.url = url
            request.priority = Int(priority)
            requests.append(request)
        }
        return requests
    }
}
