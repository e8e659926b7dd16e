// Every public declaration and enumeration case of MocraFastPath and its companion products needs a doc
// comment. Implicitly public declarations, such as protocol requirements, are left to scripts/docs.

enum DocumentationChecks {
    static let rule = "documentation"

    /// Members that a standard library protocol already documents.
    private static let witnesses: Set = [
        "description", "hash", "hashValue", "encode", "rawValue", "asUnownedSerialExecutor",
        "isIsolatingCurrentContext", "checkIsolated",
    ]

    static func check(_ source: SourceText) -> [Violation] {
        let folders =
            ["Sources/MocraFastPath", "Sources/Client/MocraHTTP"]
            + ["Testing", "Observability"].map { "Sources/Client/MocraFastPath" + $0 }
            + ["", "Foundation", "Lifecycle", "NIO"].map { "Sources/Client/MocraClient" + $0 }
            + ["Sources/Messaging/MocraMessaging", "Sources/Messaging/MocraMessagingFoundation"]
        guard source.language == .swift, folders.contains(where: source.isIn) else { return [] }
        var scopes = Scopes()
        return source.code.indices.compactMap { index in
            let line = source.code[index]
            defer { scopes.pass(line) }
            let aCase = scopes.publicCase(line)
            guard let name = aCase ?? publicName(line), aCase != nil || !isWitness(name, line),
                !source.allows(rule, at: index)
            else { return nil }
            if aCase != nil, declaresSeveral(line) {
                return source.violation(
                    index, rule, "\(name) shares its line with other cases: each has a comment of its own")
            }
            guard !isDocumented(source, index) else { return nil }
            return source.violation(
                index, rule, "\(name) is public and has no comment that says what it is")
        }
    }

    /// Whether a comma stands outside parentheses, as between two cases.
    private static func declaresSeveral(_ line: String) -> Bool {
        var depth = 0
        for character in line {
            switch character {
            case "(": depth += 1
            case ")": depth -= 1
            case "," where depth == 0: return true
            default: break
            }
        }
        return false
    }

    /// The braces around a line, and which of them are those of public enumerations.
    private struct Scopes {
        private var areCases: [Bool] = []
        /// The words since the last brace, in which a declaration may go over several lines.
        private var words: [String] = []

        /// The first case that the line declares, in a public enumeration; nil if there is none. What stands
        /// on the line of the opening brace is not looked at.
        func publicCase(_ line: String) -> String? {
            guard areCases.last == true else { return nil }
            let names = line.identifiers.map(\.name)
            guard let at = names.firstIndex(of: "case"), names[..<at].allSatisfy({ $0 == "indirect" }) else {
                return nil
            }
            return names.dropFirst(at + 1).first
        }

        mutating func pass(_ line: String) {
            var rest = line[...]
            while let at = rest.firstIndex(where: { $0 == "{" || $0 == "}" }) {
                words += String(rest[..<at]).identifiers.map(\.name)
                if rest[at] == "{" { areCases.append(isPublicEnumeration) } else { _ = areCases.popLast() }
                words = []
                rest = rest[rest.index(after: at)...]
            }
            words += String(rest).identifiers.map(\.name)
        }

        /// Whether the brace after `words` opens a public enumeration.
        private var isPublicEnumeration: Bool {
            guard let at = words.lastIndex(of: "enum") else { return false }
            return words[..<at].last { $0 != "indirect" } == "public"
        }
    }

    /// The name of the line's public declaration, or nil if it has none.
    private static func publicName(_ line: String) -> String? {
        let names = line.identifiers.map(\.name)
        guard let at = names.firstIndex(of: "public"), names[..<at].allSatisfy({ $0 == "inlinable" }) else {
            return nil
        }
        let rest = names[(at + 1)...]
        guard rest.first != "import", rest.first != "extension", rest.first != "typealias" else { return nil }
        let kinds: Set = ["func", "var", "let", "struct", "class", "enum", "protocol", "actor"]
        if let kind = rest.firstIndex(where: { kinds.contains($0) }) {
            return kind + 1 < rest.endIndex ? rest[kind + 1] : "an operator"
        }
        return rest.contains("init") ? "init" : nil
    }

    private static func isWitness(_ name: String, _ line: String) -> Bool {
        if witnesses.contains(name) { return true }
        for known in [" == (", " < (", "init(from ", "init?(rawValue", "init(rawValue", "init(stringLiteral"]
        where line.contains(known) { return true }
        return false
    }

    /// Whether a doc comment precedes the line, ignoring attributes and compiler conditions.
    private static func isDocumented(_ source: SourceText, _ index: Int) -> Bool {
        var above = index - 1
        while above >= 0 {
            if source.isCommentOnly(above) { return source.lines[above].trimmed.hasPrefix("///") }
            let line = source.code[above].trimmed
            let declares = line.identifiers.contains { $0.name == "public" }
            guard line.hasPrefix("@") || line.hasPrefix("#"), !declares else { return false }
            above -= 1
        }
        return false
    }
}
