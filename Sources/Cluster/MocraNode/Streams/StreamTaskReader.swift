import MocraEngine
import MocraFastPath

/// Reads tasks from JSON, for the API and for brokers.
enum StreamTaskReader {
    struct Invalid: Error {
        let reason: String
    }

    static let fields: [String] = ["id", "url", "meta", "priority", "not_before"]

    /// The root of a document that must be a JSON object with no other members than `known`. Nil allows any.
    static func object(_ bytes: [UInt8], known: [String]?) throws(Invalid) -> JSONNode {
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
    /// - Parameter id: Generates an id if the object has none.
    static func task(_ object: JSONNode, id: () -> String) throws(Invalid) -> StreamTask {
        guard let url = try text("url", in: object) else { throw Invalid(reason: "url is required") }
        let meta = object["meta"].flatMap { $0.isNull ? nil : $0 }
        guard meta?.kind ?? .object == .object else { throw Invalid(reason: "meta must be an object") }
        guard object["id"]?.isNull ?? true || Self.id(in: object) != nil else {
            throw Invalid(reason: "id must be a string or a number")
        }
        var task = StreamTask(
            id: Self.id(in: object) ?? id(), url: url,
            metaJSON: meta.map { String(decoding: $0.json, as: UTF8.self) } ?? "")
        if let member = object["priority"], !member.isNull {
            guard let priority = member.int, StreamTask.priorities ~= priority else {
                throw Invalid(reason: "priority must be an integer from -1000 to 1000")
            }
            task.priority = priority
        }
        if let member = object["not_before"], !member.isNull {
            task.notBefore = member.kind == .string ? instant(member.text) : nil
            guard task.notBefore != nil else {
                throw Invalid(reason: "not_before must be a time with its zone, such as 2030-01-31T08:00:00Z")
            }
        }
        return task
    }

    /// An RFC 3339 time.
    private static func instant(_ text: String) -> WallClockInstant? {
        let bytes = Array(text.uppercased().utf8)
        let zoneStart = bytes.count - (bytes.last == UInt8(ascii: "Z") ? 1 : 6)
        guard zoneStart >= 19, bytes[19..<zoneStart].allSatisfy({ ASCII.isDigit($0) || $0 == 0x2E }),
            let local = WallClockInstant(
                archived: String(decoding: bytes[..<zoneStart], as: UTF8.self) + "Z"),
            // Rejects dates such as 30 February, which parsing moves into the next month.
            local.description.utf8.starts(with: bytes[..<10])
        else { return nil }
        let zone = String(decoding: bytes[zoneStart...], as: UTF8.self)
        if zone == "Z" { return local }
        let parts = zone.dropFirst().split(separator: ":").compactMap { UInt8($0) }
        guard zone.first == "+" || zone.first == "-", parts.count == 2, parts[0] < 24, parts[1] < 60 else {
            return nil
        }
        let offsetMs = (Int64(parts[0]) * 60 + Int64(parts[1])) * (zone.first == "+" ? 60_000 : -60_000)
        return WallClockInstant(milliseconds: local.milliseconds - offsetMs)
    }

    /// The object's `id` as text, if it is a string or a number.
    static func id(in object: JSONNode) -> String? {
        object["id"].flatMap { $0.kind == .string || $0.kind == .number ? $0.text : nil }
    }

    static func text(_ name: String, in object: JSONNode) throws(Invalid) -> String? {
        guard let member = object[name], !member.isNull else { return nil }
        guard member.kind == .string else { throw Invalid(reason: "\(name) must be a string") }
        return member.text
    }

    static func check(_ node: JSONNode, known: [String]?) throws(Invalid) {
        guard node.kind == .object else { throw Invalid(reason: "expected an object") }
        guard let known, let name = node.names.first(where: { !known.contains($0) }) else { return }
        throw Invalid(
            reason: "unknown field \(String(name.prefix(60)).debugDescription), accepted: "
                + known.joined(separator: ", "))
    }
}
