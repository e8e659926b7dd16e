import MocraEngine

/// An object in a request of the scrape API. Unknown members are ignored, and null counts as absent.
///
/// Errors: `APIError` 400 for a value of the wrong type or range.
struct RequestFields {
    private let object: JSONNode?
    /// What precedes a member's name in messages, such as `scrapeOptions.`.
    private let path: String

    init(json: String) throws(APIError) {
        guard let root = (try? JSONDocument(json))?.root else {
            throw APIError(400, "json", "the body is not valid JSON")
        }
        guard root.kind == .object else { throw APIError(400, "json", "the body must be a JSON object") }
        (object, path) = (root, "")
    }

    /// A nil `node` is an empty object.
    init(_ node: JSONNode?, named name: String) throws(APIError) {
        guard node?.kind ?? .object == .object else {
            throw APIError(400, "field", "\(name): accepted: an object")
        }
        (object, path) = (node, name + ".")
    }

    subscript(name: String) -> JSONNode? { object?[name].flatMap { $0.isNull ? nil : $0 } }

    func name(_ member: String) -> String { path + member }

    func invalid(_ member: String, accepted: String) -> APIError {
        APIError(400, "field", "\(name(member)): accepted: \(accepted)")
    }

    /// For a value of the right type that cannot be used, such as a selector with a syntax error.
    func unusable(_ member: String, _ reason: String) -> APIError {
        APIError(422, "field", "\(name(member)): \(HumanText.printable(reason))")
    }

    func unsupported(_ feature: String, hint: String = "") -> APIError {
        APIError(400, "unsupported", "\(HumanText.printable(name(feature))) is not supported", hint: hint)
    }

    /// Refuses the first of these features that is switched on.
    func refuse(_ features: [String]) throws(APIError) {
        for feature in features {
            guard let value = self[feature], value.bool != false else { continue }
            let isEmpty = [.object, .array].contains(value.kind) ? value.count == 0 : value.text.isEmpty
            if !isEmpty { throw unsupported(feature) }
        }
    }

    func text(_ member: String) throws(APIError) -> String? {
        guard let value = self[member] else { return nil }
        guard value.kind == .string else { throw invalid(member, accepted: "a string") }
        return value.text
    }

    func requiredText(_ member: String) throws(APIError) -> String {
        guard let text = try text(member) else { throw APIError(400, "field", "\(name(member)) is required") }
        return text
    }

    func flag(_ member: String) throws(APIError) -> Bool? {
        guard let value = self[member] else { return nil }
        guard let flag = value.bool else { throw invalid(member, accepted: "true or false") }
        return flag
    }

    func integer(_ member: String, _ range: ClosedRange<Int>) throws(APIError) -> Int? {
        guard let value = self[member] else { return nil }
        guard let number = value.double.flatMap({ Int(exactly: $0) }), range.contains(number) else {
            throw invalid(member, accepted: "an integer from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    func choice<Choice: RawRepresentable<String> & CaseIterable>(_ member: String) throws(APIError) -> Choice?
    {
        guard let text = try text(member) else { return nil }
        guard let choice = Choice(rawValue: text) else {
            throw invalid(member, accepted: Choice.allCases.map(\.rawValue).joined(separator: ", "))
        }
        return choice
    }

    func elements(_ member: String, max: Int) throws(APIError) -> [JSONNode] {
        // n8n sends an empty object for a list that the user has left empty.
        guard let value = self[member], value.kind != .object || value.count > 0 else { return [] }
        guard value.kind == .array, value.count <= max else {
            throw invalid(member, accepted: "an array of at most \(max) elements")
        }
        return value.elements
    }

    func texts(_ member: String, max: Int) throws(APIError) -> [String] {
        let values = try elements(member, max: max)
        guard values.allSatisfy({ $0.kind == .string }) else { throw invalid(member, accepted: "strings") }
        return values.map(\.text)
    }

    /// As `texts`, without surrounding spaces and empty entries, which forms leave when they split a list.
    func entries(_ member: String, max: Int) throws(APIError) -> [String] {
        try texts(member, max: max).map { String($0[...].trimmed) }.filter { !$0.isEmpty }
    }
}
