import MocraEngine

/// Enforces `limits.accounts[].item_bytes_max`. A page with an oversized item becomes a dead letter, which
/// can be requeued under a higher limit.
struct ItemSizeLimit: Middleware {
    private struct Excess: Error, CustomStringConvertible {
        let description: String
    }

    let bytesMax: Int
    /// The lowest weight sees items last, in the form that the sinks get.
    var weight: Int { .min }

    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
        var writer = JSONWriter()
        item.writeJSON(to: &writer)
        guard writer.bytes.count > bytesMax else { return .keep }
        throw Excess(
            description: "an item of \(writer.bytes.count) bytes exceeds the account's limit of \(bytesMax)"
                + " (limits.accounts, item_bytes_max)")
    }
}
