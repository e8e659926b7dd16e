#if Macros
/// A stored property, an enum's case or an associated value. Its strings are Swift source.
struct Field {
    let name: String
    /// A string literal.
    var key: String
    /// Another key that is read, but never written.
    var alias: String?
    var number: Int?
    /// An associated value's type. That of a property is inferred.
    var type: String?
    var initialValue: String?
    /// The identifiers in the type's annotation that are `Codable` whenever that type is.
    var codableNames: [String] = []
    /// A `let` with an initial value, which Codable writes but does not read, or a union's tag.
    var isConstant = false
    /// An associated value's label.
    var label: String?
    /// A case's associated values.
    var payload: [Field] = []

    init(name: String, key: String) {
        self.name = name
        self.key = "\"\(key)\""
    }

    /// The arguments that identify the field to the reader and the writer.
    var identity: String { "\(key), number: \(number.map(String.init) ?? "nil")" }

    /// The name of the type that holds the keys of a case's associated values.
    var payloadKeys: String { name.prefix(1).uppercased() + name.dropFirst() + "CodingKeys" }

    /// The label of a `switch` that binds a case's associated values to `value0`, `value1` and so on.
    var pattern: String {
        let bindings = payload.indices.map { "let value\($0)" }.joined(separator: ", ")
        return "case .`\(name)`\(payload.isEmpty ? "" : "(\(bindings))"):"
    }

    /// Splits before an uppercase letter, keeping an acronym whole: `baseURLPath` is `base_url_path`.
    static func snakeCase(_ name: String) -> String {
        let letters = Array(name)
        return letters.indices.map { index in
            guard index > 0, letters[index].isUppercase, letters[index - 1] != "_" else {
                return letters[index].lowercased()
            }
            let rest = String(letters[(index + 1)...].prefix(while: \.isLowercase))
            let startsWord = !letters[index - 1].isUppercase || !["", "s"].contains(rest)
            return (startsWord ? "_" : "") + letters[index].lowercased()
        }.joined()
    }
}

extension [Field] {
    /// The argument that gives the highest number, if the numbers differ from the positions.
    var numberMax: String {
        let numbers = compactMap(\.number)
        guard let highest = numbers.max(), !numbers.elementsEqual(indices) else { return "numberMax: nil" }
        return "numberMax: \(highest)"
    }

    /// Whether these associated values are a Rust tuple, and whether that has one element.
    var isTuple: Bool { allSatisfy { $0.label == nil } }
    var isNewtype: Bool { isTuple && count == 1 }

    func lines(_ line: (Int, Field) -> String) -> String { enumerated().map(line).joined(separator: "\n") }
}
#endif
