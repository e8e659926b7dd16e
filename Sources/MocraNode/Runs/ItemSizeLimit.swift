// `limits.accounts[].item_bytes_max`. Must not know accounts.

import MocraEngine

/// Fails a page that yields too large an item. It becomes a dead letter, so it can be had under a larger
/// limit.
struct ItemSizeLimit: Middleware {
    private struct Excess: Error, CustomStringConvertible {
        let description: String
    }

    let bytesMax: Int
    /// Items pass it last, as they go to the sinks.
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
