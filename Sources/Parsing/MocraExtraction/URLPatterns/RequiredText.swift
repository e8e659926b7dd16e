/// The texts without which a regular expression cannot match.
///
/// It reads the common part of PCRE2's grammar, and requires nothing of a pattern with any other syntax. The
/// texts ignore the case of ASCII letters.
struct RequiredText {
    /// A subject must contain one of these.
    typealias Choice = [[UInt8]]

    /// What a part of a pattern matches.
    private struct Part {
        /// All that it can match, if that is known.
        var exact: Choice?
        /// Otherwise, what each of its matches contains.
        var contained: [Choice] = []

        static let empty: Part = Part(exact: [[]])
        static let anything: Part = Part()

        var choices: [Choice] { exact.map { [$0] } ?? contained }
    }

    private struct UnknownSyntax: Error {}

    private static let exactMax: Int = 16
    private static let nestingMax: Int = 32

    /// A subject must satisfy each of them.
    private(set) var choices: [Choice] = []
    /// Whether a part of the pattern ignores case.
    private(set) var ignoresCase: Bool = false
    private let pattern: [UInt8]
    private var at: Int = 0

    /// - Parameter text: A pattern that compiles.
    init(_ text: String) {
        pattern = Array(text.utf8)
        if let whole = try? alternatives(nesting: 0), at == pattern.count { choices = whole.choices }
    }

    // MARK: Structure

    private mutating func alternatives(nesting: Int) throws(UnknownSyntax) -> Part {
        guard nesting < Self.nestingMax else { throw UnknownSyntax() }
        var parts: [Part] = [try sequence(nesting: nesting)]
        while take("|") { parts.append(try sequence(nesting: nesting)) }
        if parts.count == 1 { return parts[0] }
        let exact: [Choice] = parts.compactMap(\.exact)
        if exact.count == parts.count, exact.joined().count <= Self.exactMax {
            return Part(exact: Array(exact.joined()))
        }
        func shortest(_ choice: Choice) -> Int { choice.map(\.count).min() ?? 0 }
        let best: [Choice] = parts.compactMap { $0.choices.max { shortest($0) < shortest($1) } }
        return best.count == parts.count ? Part(contained: [Array(best.joined())]) : .anything
    }

    private mutating func sequence(nesting: Int) throws(UnknownSyntax) -> Part {
        var run: Choice = [[]]
        var contained: [Choice] = []
        while at < pattern.count, !isNext("|"), !isNext(")") {
            let part = try quantified(try atom(nesting: nesting))
            if let exact = part.exact, exact.count == 1 {
                for index in run.indices { run[index] += exact[0] }
            } else if let exact = part.exact, run.count * exact.count <= Self.exactMax {
                run = run.flatMap { start in exact.map { start + $0 } }
            } else {
                contained += [run] + part.contained
                run = part.exact ?? [[]]
            }
        }
        return contained.isEmpty ? Part(exact: run) : Part(contained: contained + [run])
    }

    private mutating func quantified(_ part: Part) throws(UnknownSyntax) -> Part {
        let result: Part
        if take("?") {
            result = part.exact.map { Part(exact: $0 + [[]]) } ?? .anything
        } else if take("*") {
            result = .anything
        } else if take("+") {
            result = Part(contained: part.choices)
        } else if take("{") {
            // Versions of PCRE2 differ on `{,3}` and on spaces.
            let least = take { $0.isDigit }
            if take(",") { _ = take { $0.isDigit } }
            guard !least.isEmpty, take("}") else { throw UnknownSyntax() }
            result = least.allSatisfy { $0 == UInt8(ascii: "0") } ? .anything : Part(contained: part.choices)
        } else {
            return part
        }
        _ = take("?") || take("+")
        return result
    }

    // MARK: Atoms

    private mutating func atom(nesting: Int) throws(UnknownSyntax) -> Part {
        let start = at
        at += 1
        switch Unicode.Scalar(pattern[start]) {
        case "(": return try group(nesting: nesting)
        case "[": return try characterClass()
        case "\\": return try escape()
        case ".": return .anything
        case "^", "$": return .empty
        case "?", "*", "+", "{": throw UnknownSyntax()
        default:
            _ = take { $0 & 0xC0 == 0x80 }
            return character(Array(pattern[start..<at]))
        }
    }

    private func character(_ bytes: [UInt8]) -> Part {
        bytes.count > 1 && ignoresCase ? .anything : Part(exact: [bytes])
    }

    private mutating func group(nesting: Int) throws(UnknownSyntax) -> Part {
        var isLookaround = false
        if take("?=") || take("?!") || take("?<=") || take("?<!") {
            isLookaround = true
        } else if take("?<") || take("?P<") {
            _ = take { $0.isLetter || $0.isDigit || $0 == UInt8(ascii: "_") }
            guard take(">") else { throw UnknownSyntax() }
        } else if !take("?>"), take("?") {
            let flags = take { "ims-".utf8.contains($0) }
            if flags.contains(UInt8(ascii: "i")) { ignoresCase = true }
            if take(")") { return .empty }
            guard take(":") else { throw UnknownSyntax() }
        }
        let inner = try alternatives(nesting: nesting + 1)
        guard take(")") else { throw UnknownSyntax() }
        return isLookaround ? .empty : inner
    }

    private mutating func characterClass() throws(UnknownSyntax) -> Part {
        var isList = !take("^")
        var members: Choice = []
        // A bracket that comes first is a member.
        while members.isEmpty || !take("]") {
            guard at < pattern.count, !isNext("[") else { throw UnknownSyntax() }
            if take("\\") {
                members += try escape().exact ?? [[]]
                isList = false
            } else {
                if isNext("-") || pattern[at] >= 0x80 { isList = false }
                members.append([pattern[at]])
                at += 1
            }
        }
        return isList && members.count <= 4 ? Part(exact: members) : .anything
    }

    private mutating func escape() throws(UnknownSyntax) -> Part {
        if take("x{") {
            let digits = String(decoding: take { $0.isLetter || $0.isDigit }, as: UTF8.self)
            guard take("}"), let scalar = UInt32(digits, radix: 16).flatMap(Unicode.Scalar.init) else {
                throw UnknownSyntax()
            }
            return character(Array(scalar.utf8))
        }
        guard at < pattern.count, case let byte = pattern[at], byte < 0x80 else { throw UnknownSyntax() }
        at += 1
        if "dDsSwW".utf8.contains(byte) { return .anything }
        if "bBAzZ".utf8.contains(byte) { return .empty }
        guard !byte.isLetter, !byte.isDigit else { throw UnknownSyntax() }
        return character([byte])
    }

    // MARK: Reading

    private func isNext(_ text: String) -> Bool { pattern[at...].starts(with: text.utf8) }

    private mutating func take(_ text: String) -> Bool {
        guard isNext(text) else { return false }
        at += text.utf8.count
        return true
    }

    private mutating func take(while isWanted: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let bytes = pattern[at...].prefix(while: isWanted)
        at += bytes.count
        return bytes
    }
}

extension UInt8 {
    fileprivate var isDigit: Bool { UInt8(ascii: "0")...UInt8(ascii: "9") ~= self }
    fileprivate var isLetter: Bool { UInt8(ascii: "a")...UInt8(ascii: "z") ~= self | 0x20 }
}
