import MocraFastPath

extension APICall {
    /// The parameter `limit`: 1 to 1000, and 100 by default.
    func limit() throws(APIError) -> Int {
        guard let text = query["limit"] else { return 100 }
        guard let limit = Int(text), 1...1_000 ~= limit else {
            throw APIError(
                400, "limit", "limit: found \(text.prefix(60).debugDescription), accepted: 1 to 1000")
        }
        return limit
    }

    /// Where a page of a list begins. Nil for the first page.
    func cursor() throws(APIError) -> UUIDv7? {
        guard let text = query["cursor"] else { return nil }
        guard let cursor = UUIDv7(text) else {
            throw APIError(400, "cursor", "cursor: accepted: the `next` value of the previous page")
        }
        return cursor
    }
}

extension APIRoute.Parameter {
    static let limit = Self("limit", .integer(1...1_000), "Maximum number of results (default 100).")
    static let paging = [limit, Self("cursor", .identifier, "The `next` value of the previous page.")]
}

extension APISchema {
    static func page(_ element: APISchema, _ name: String) -> APISchema {
        .object([.init(name, .array(element)), .init("next", .string, isRequired: false)])
    }
}
