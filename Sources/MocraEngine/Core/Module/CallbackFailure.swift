import MocraFastPath

/// An exception in the code of an `ExternalNode`.
///
/// The page is never retried: code that remembers what it has seen could succeed the second time, without
/// output. A step throws this if the page has no output, and otherwise sets `NodeOutput.failure`. The output
/// is then committed together with a copy of the page's request, which becomes the dead letter.
package struct CallbackFailure: Error, Sendable, CustomStringConvertible {
    /// Holds the lineage of the copy, a space and the message.
    private static let metaKey: String = "failure"

    package let description: String
    /// Entries for the `meta` of the dead letter.
    private let meta: [String: String]

    package init(_ description: String, meta: [String: String] = [:]) {
        (self.description, self.meta) = (description, meta)
    }

    /// The failure that a queued copy stands for. Requeuing changes its lineage, so that it is then fetched.
    package init?(storedIn page: PendingRequest) {
        guard let text = page.request.meta[Self.metaKey], case let prefix = "\(page.lineage.value) ",
            text.utf8.starts(with: prefix.utf8)
        else { return nil }
        self.init(String(decoding: text.utf8.dropFirst(prefix.utf8.count), as: UTF8.self))
    }

    /// The request that takes the place of the page whose output is committed.
    func stored(in page: PendingRequest, of module: CompiledModule) -> PendingRequest {
        var copy = page
        (copy.lineage, copy.place) = (.input(0, of: module.identity(of: page)), nil)
        copy.request.dontFilter = true
        copy.request.meta.merge(meta) { _, new in new }
        copy.request.meta[Self.metaKey] = "\(copy.lineage.value) \(description)"
        return copy
    }
}
