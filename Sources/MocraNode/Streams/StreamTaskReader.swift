import MocraEngine

/// Reads tasks from JSON, for the API and for brokers.
enum StreamTaskReader {
    struct Invalid: Error {
        let reason: String
    }

    static let fields: [String] = ["id", "url", "meta"]

    /// The root of a document that must be a JSON object with no other members than `known`.
    static func object(_ bytes: [UInt8], known: [String]) throws(Invalid) -> JSONNode {
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw Invalid(reason: "invalid UTF-8")
        }
        let root: JSONNode
        do {
            root = try JSONDocument(text).root
        } catch {
            throw Invalid(reason: "invalid JSON: \(error)")
        }
        try check(root, known: known)
        return root
    }

    /// A task from an object that `object` or `check` has accepted.
    ///
    /// - Parameter id: For a task that has none.
    static func task(_ object: JSONNode, id: () -> String) throws(Invalid) -> StreamTask {
        guard let url = try text("url", in: object) else { throw Invalid(reason: "url is required") }
        let meta = object["meta"].flatMap { $0.isNull ? nil : $0 }
        guard meta?.kind ?? .object == .object else { throw Invalid(reason: "meta must be an object") }
        guard object["id"]?.isNull ?? true || Self.id(in: object) != nil else {
            throw Invalid(reason: "id must be a string or a number")
        }
        return StreamTask(
            id: Self.id(in: object) ?? id(), url: url,
            metaJSON: meta.map { String(decoding: $0.json, as: UTF8.self) } ?? "")
    }

    /// A number counts as its digits.
    static func id(in object: JSONNode) -> String? {
        object["id"].flatMap { $0.kind == .string || $0.kind == .number ? $0.text : nil }
    }

    static func text(_ name: String, in object: JSONNode) throws(Invalid) -> String? {
        guard let member = object[name], !member.isNull else { return nil }
        guard member.kind == .string else { throw Invalid(reason: "\(name) must be a string") }
        return member.text
    }

    static func check(_ node: JSONNode, known: [String]) throws(Invalid) {
        guard node.kind == .object else { throw Invalid(reason: "expected an object") }
        guard let name = node.names.first(where: { !known.contains($0) }) else { return }
        throw Invalid(
            reason: "unknown field \(String(name.prefix(60)).debugDescription), accepted: "
                + known.joined(separator: ", "))
    }
}
