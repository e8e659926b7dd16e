/// `jsonObject(pages: 3, seconds: round(1.25, 1))` returns `{"pages":3,"seconds":1.3}`.
let jsonObject: JSONObjectWriter = JSONObjectWriter()

/// Writes the output of `--json`. Each value is written as it prints, so a string needs `quoted`, and a
/// `[String]` becomes an array. An argument without a label holds fields that are already in JSON.
@dynamicCallable
struct JSONObjectWriter: Sendable {
    typealias Arguments = KeyValuePairs<String, any CustomStringConvertible>

    func dynamicallyCall(withKeywordArguments arguments: Arguments) -> String {
        let fields: [String] = arguments.flatMap { key, value -> [String] in
            let list: [String]? = value as? [String]
            if key.isEmpty { return list ?? [value.description] }
            let text: String = list.map { "[\($0.joined(separator: ","))]" } ?? value.description
            return ["\(key.quoted):\(text)"]
        }
        return "{\(fields.joined(separator: ","))}"
    }
}

extension String {
    var quoted: String { "\"\(self)\"" }
}
