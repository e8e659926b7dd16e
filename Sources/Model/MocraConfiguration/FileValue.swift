// A configuration file's values and their positions, independent of TOML or YAML.

/// A line and a column in a file, both counted from 1.
package struct FilePlace: Sendable, Hashable, Comparable {
    package var line: Int
    package var column: Int

    package init(line: Int, column: Int) {
        self.line = line
        self.column = column
    }

    package static func < (left: FilePlace, right: FilePlace) -> Bool {
        (left.line, left.column) < (right.line, right.column)
    }
}

/// One error in a file.
package struct FileFault: Error, Sendable, Equatable, CustomStringConvertible {
    /// The file's path, or the name of an environment variable.
    package var file: String
    /// Its line is 0 if the error has no position.
    package var place: FilePlace
    /// The key's path, such as `modules[0].nodes[1].fields.price`; empty for the whole file.
    package var key: String
    /// What was found, what is accepted.
    package var message: String

    /// `file:line: key: message`, in one line.
    package var description: String {
        "\(file)\(place.line > 0 ? ":\(place.line)" : ""): \(key.isEmpty ? "" : key + ": ")\(message)"
    }
}

/// All errors in a file, in order.
public struct FileFaults: Error, Sendable, Equatable, CustomStringConvertible {
    package var faults: [FileFault]

    /// One line per error.
    public var description: String { faults.map(\.description).joined(separator: "\n") }
}

/// A value of a file.
package struct FileValue: Sendable {
    package enum Kind: Sendable {
        case table([Entry])
        case array([FileValue])
        case text(String)
        case integer(Int)
        case number(Double)
        case boolean(Bool)
        /// A date or time in RFC 3339 form.
        case time(String)
        /// A YAML key without a value.
        case null
    }

    /// A key with its value, in the order of the file.
    package struct Entry: Sendable {
        package var key: String
        package var value: FileValue

        package init(key: String, value: FileValue) {
            self.key = key
            self.value = value
        }
    }

    package var kind: Kind
    package var place: FilePlace
    /// The source text of a scalar whose type was inferred: in YAML, a variable or a flag.
    package var spelling: String?

    package init(kind: Kind, place: FilePlace, spelling: String? = nil) {
        self.kind = kind
        self.place = place
        self.spelling = spelling
    }

    /// The value where a string is expected, so that YAML's `no` and `01234` stay as typed.
    package var string: String? {
        if case .text(let text) = kind { text } else { spelling }
    }

    /// The value where a number or Boolean is expected. A leading zero does not mean octal (YAML 1.2).
    package var decimalKind: Kind {
        if case .integer = kind, let number = spelling.flatMap({ Int($0) }) { .integer(number) } else { kind }
    }

    /// The value where any type is allowed. Only JSON's spellings count as numbers and Booleans.
    package var untypedKind: Kind {
        guard let spelling else { return kind }
        let digits = spelling.drop { $0 == "-" }.prefix(while: \.isNumber)
        switch kind {
        case .boolean where Bool(spelling.lowercased()) != nil: return kind
        case .integer(let number) where String(number) == spelling: return kind
        case .number where Double(spelling) != nil && !spelling.allSatisfy(\.isNumber):
            return digits == "0" || digits.first ?? "0" != "0" ? kind : .text(spelling)
        default: return .text(spelling)
        }
    }

    /// A description of the value for error messages.
    package var found: String {
        switch kind {
        case .table: "a table"
        case .array: "an array"
        case .text(let text): Redaction.text(text).prefix(60).debugDescription + (text.count > 60 ? "…" : "")
        case .integer(let value): "\(value)"
        case .number(let value): "\(value)"
        case .boolean(let value): "\(value)"
        case .time(let text): text
        case .null: "nothing"
        }
    }

    /// Advice to append to an error if a quoted value would be accepted without its quotes. Otherwise empty.
    func quotesAdvice(accepts: (FileValue) -> Bool) -> String {
        guard case .text(let text) = kind, spelling == nil else { return "" }
        let bare: Kind? =
            if let number = Int(text) {
                .integer(number)
            } else if let number = Double(text), number.isFinite {
                .number(number)
            } else {
                Bool(text).map(Kind.boolean)
            }
        guard let bare, accepts(FileValue(kind: bare, place: place)) else { return "" }
        return "; remove the quotes"
    }

    /// As `found`, but hides a string: one written in place of a table is often a key, DSN or webhook URL.
    var foundForTable: String {
        if case .text = kind { "a string" } else { found }
    }

    /// A serialization of the value, without positions.
    package var content: String {
        switch kind {
        case .table(let entries):
            "{" + entries.map { "\($0.key.debugDescription):\($0.value.content)" }.joined(separator: ",")
                + "}"
        case .array(let values): "[" + values.map(\.content).joined(separator: ",") + "]"
        case .text(let text): text.debugDescription
        case .integer, .number, .boolean, .time, .null: found
        }
    }

    /// A scalar as plain text; nil for tables, arrays and null.
    package var typed: String? {
        switch kind {
        case .text(let text), .time(let text): text
        case .integer, .number, .boolean: spelling ?? found
        case .table, .array, .null: nil
        }
    }
}

/// Collects a file's errors.
package final class FaultList {
    let file: String
    package private(set) var faults: [FileFault] = []

    package init(file: String) { self.file = file }

    package func add(_ key: String, at place: FilePlace, _ message: String) {
        faults.append(FileFault(file: file, place: place, key: key, message: message))
    }

    /// Throws all recorded errors in file order, if there are any.
    package func finish() throws(FileFaults) {
        guard faults.isEmpty else { throw FileFaults(faults: faults.sorted { $0.place < $1.place }) }
    }
}

/// Reads a table key by key, recording invalid values and unknown keys as faults.
package struct TableReader {
    let path: String
    let place: FilePlace
    private let entries: [FileValue.Entry]
    private let faults: FaultList
    private var known: [String] = []

    /// Returns nil and records a fault if the value is not a table.
    package init?(_ value: FileValue, _ path: String, _ faults: FaultList) {
        guard case .table(let entries) = value.kind else {
            faults.add(path, at: value.place, "found \(value.foundForTable), accepted: a table")
            return nil
        }
        self.path = path
        place = value.place
        self.entries = entries
        self.faults = faults
    }

    /// A reader for a nested table. Returns nil and records a fault for any other value.
    package func table(_ key: String, _ value: FileValue) -> TableReader? {
        TableReader(value, path(of: key), faults)
    }

    package func path(of key: String) -> String {
        path.isEmpty ? key : key.isEmpty ? path : "\(path).\(key)"
    }

    /// Marks the key as known, and returns its raw value if present.
    package mutating func value(_ key: String) -> FileValue? {
        known.append(key)
        return peek(key)
    }

    /// As `value`, without accepting the key.
    func peek(_ key: String) -> FileValue? { entries.first { $0.key == key }?.value }

    /// All keys with their values, for a table whose keys the user chooses.
    package mutating func all() -> [FileValue.Entry] {
        known += entries.map(\.key)
        return entries
    }

    /// Converts a key's value with `read`. Nil if it is missing or invalid; the fault then quotes `accepted`.
    package mutating func read<Value>(
        _ key: String, _ accepted: String, _ read: (FileValue.Kind) -> Value?
    ) -> Value? {
        guard let value = value(key) else { return nil }
        if let result = read(value.decimalKind) ?? value.spelling.flatMap({ read(.text($0)) }) {
            return result
        }
        let advice = value.quotesAdvice { read($0.kind) != nil }
        fault(key, value, "found \(value.found), accepted: \(accepted)\(advice)")
        return nil
    }

    package mutating func text(_ key: String) -> String? {
        read(key, "a string") { kind in
            if case .text(let text) = kind { text } else { nil }
        }
    }

    package mutating func flag(_ key: String) -> Bool? {
        read(key, "true or false") { kind in
            if case .boolean(let value) = kind { value } else { nil }
        }
    }

    package mutating func count(_ key: String, _ range: ClosedRange<Int>) -> Int? {
        read(key, "\(range.lowerBound) to \(range.upperBound)") { kind in
            if case .integer(let value) = kind, range.contains(value) { value } else { nil }
        }
    }

    /// One of several names.
    package mutating func choice<Choice: RawRepresentable<String> & CaseIterable>(_ key: String) -> Choice? {
        read(key, Choice.allCases.map { $0.rawValue.debugDescription }.joined(separator: ", ")) { kind in
            if case .text(let text) = kind { Choice(rawValue: text) } else { nil }
        }
    }

    /// The required `type` of an output.
    mutating func type<Choice: RawRepresentable<String> & CaseIterable>() -> Choice? {
        let names = Choice.allCases.map(\.rawValue)
        let accepted = names.map(\.debugDescription).joined(separator: ", ")
        let given = entries.first { $0.key == "type" }?.value
        guard given == nil || given?.typed == "kafka" else {
            return read("type", accepted) { kind in
                if case .text(let text) = kind { Choice(rawValue: text) } else { nil }
            }
        }
        known.append("type")
        let reason = given == nil ? "missing" : "\"kafka\" is not available in this version"
        fault("type", "\(reason), accepted: \(accepted)")
        return nil
    }

    /// A number of bytes, bare or with a unit.
    mutating func bytes(_ key: String, _ range: ClosedRange<Int>, _ accepted: String) -> Int? {
        read(key, accepted) { kind in
            let bytes: Int? =
                switch kind {
                case .integer(let value): value
                case .text(let text): ConfigurationKey.byteCount(text)
                default: nil
                }
            return bytes.flatMap { range ~= $0 ? $0 : nil }
        }
    }

    /// An array's elements, or a single value as a list of one.
    package mutating func list(_ key: String) -> [FileValue] {
        guard let value = value(key) else { return [] }
        if case .array(let values) = value.kind { return values }
        return [value]
    }

    /// Notes what is wrong with a key's value.
    package func fault(_ key: String, _ value: FileValue, _ message: String) {
        faults.add(path(of: key), at: value.place, message)
    }

    /// Records a fault at the table's own position.
    package func fault(_ key: String, _ message: String) { faults.add(path(of: key), at: place, message) }

    /// Records a fault for each key that was never read, suggesting the closest known one.
    package func finish() {
        for entry in entries where !known.contains(entry.key) {
            let nearest = EditDistance.nearest(to: entry.key, among: known)
            var listed: Set<String> = []
            let accepted = known.filter { listed.insert($0).inserted }.joined(separator: ", ")
            let hint = nearest.map { "; did you mean \($0)?" } ?? ", accepted: \(accepted)"
            faults.add(path(of: entry.key), at: entry.value.place, "no such key" + hint)
        }
    }
}
