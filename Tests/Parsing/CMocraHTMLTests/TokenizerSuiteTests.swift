// The tokenizer cases of html5lib, each in every state that it names, whole and cut at every byte.
import CMocraHTML
import Foundation
import TestSupport
import Testing

private struct SuiteFile: Decodable {
    let tests: [SuiteCase]?
}

private struct SuiteCase: Decodable {
    let description: String
    let input: String
    let output: [Part]
    let initialStates: [String]?
    let lastStartTag: String?
    let doubleEscaped: Bool?

    /// A token is an array of a kind, names, values and flags.
    indirect enum Part: Decodable {
        case text(String)
        case flag(Bool)
        case attributes([String: String])
        case list([Part])
        case null

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            if value.decodeNil() {
                self = .null
            } else if let flag = try? value.decode(Bool.self) {
                self = .flag(flag)
            } else if let text = try? value.decode(String.self) {
                self = .text(text)
            } else if let list = try? value.decode([Part].self) {
                self = .list(list)
            } else {
                self = .attributes(try value.decode([String: String].self))
            }
        }

        var string: String? {
            if case .text(let text) = self { return text }
            return nil
        }
    }

    /// Decodes double escapes such as "\uD83D". Returns nil for a lone surrogate, which UTF-8 cannot hold.
    func unescaped(_ text: String) -> String? {
        guard doubleEscaped == true else { return text }
        let quoted = "\"" + text.replacingOccurrences(of: "\"", with: "\\\"") + "\""
        return try? JSONDecoder().decode(String.self, from: Data(quoted.utf8))
    }

    /// Nil where the case cannot be written in UTF-8.
    func expected() throws -> [Token]? {
        var tokens: [Token] = []
        for part in output {
            guard case .list(let fields) = part, let kind = fields.first?.string else { continue }
            let texts = fields.dropFirst().map { $0.string.flatMap(unescaped) }
            if zip(fields.dropFirst(), texts).contains(where: { $0.string != nil && $1 == nil }) {
                return nil
            }
            switch kind {
            case "Character": tokens.append(.text(try #require(texts[0])))
            case "Comment": tokens.append(.comment(try #require(texts[0])))
            case "EndTag": tokens.append(.end(try #require(texts[0])))
            case "DOCTYPE":
                guard case .flag(let isCorrect) = fields[4] else {
                    throw TestSupportError("no flag in \(fields)")
                }
                tokens.append(
                    .doctype(
                        name: texts[0], publicID: texts[1], systemID: texts[2], forcesQuirks: !isCorrect))
            default:
                guard case .attributes(let attributes) = fields[2] else {
                    throw TestSupportError("no attributes in \(fields)")
                }
                var decoded: [String: String] = [:]
                for (name, value) in attributes {
                    guard let name = unescaped(name), let value = unescaped(value) else { return nil }
                    decoded[name] = value
                }
                tokens.append(.start(try #require(texts[0]), decoded, closesItself: fields.count > 3))
            }
        }
        return tokens
    }
}

private let states: [String: mocra_html_state] = [
    "Data state": MOCRA_HTML_IN_DATA, "RCDATA state": MOCRA_HTML_IN_RCDATA,
    "RAWTEXT state": MOCRA_HTML_IN_RAWTEXT, "Script data state": MOCRA_HTML_IN_SCRIPT,
    "PLAINTEXT state": MOCRA_HTML_IN_PLAINTEXT, "CDATA section state": MOCRA_HTML_IN_CDATA,
]

@Suite struct TokenizerSuiteTests {
    private static let folder = TestData.directory("html/tokenizer")

    /// Every file except `xmlViolation.test`, which describes the conversion to XML.
    private static func cases() throws -> [SuiteCase] {
        let folder = try #require(folder)
        let files = try FileManager.default.contentsOfDirectory(atPath: folder).sorted()
        return try files.flatMap { file in
            let data = try Data(contentsOf: URL(fileURLWithPath: folder + "/" + file))
            return try JSONDecoder().decode(SuiteFile.self, from: data).tests ?? []
        }
    }

    @Test(
        "the HTML tokenizer passes every html5lib case",
        .enabled(if: folder != nil, "there is no test data: MOCRA_TEST_DATA names its folder"))
    func everyCase() throws {
        let guarded = GuardedBytes()
        var (done, notUTF8) = (0, 0)
        for item in try Self.cases() {
            guard let input = item.unescaped(item.input), let expected = try item.expected() else {
                notUTF8 += 1
                continue
            }
            for name in item.initialStates ?? ["Data state"] {
                let state = try #require(states[name], "\(name) is no state that is known")
                let found = unsafe guarded.with(input.utf8, .beforeGuard) {
                    unsafe Tokenized($0, $1, from: state, lastName: item.lastStartTag ?? "").tokens
                }
                if found != expected {
                    Issue.record(
                        "\(item.description), \(name), \(input.debugDescription): \(found), not \(expected)")
                }
                done += 1
            }
        }
        #expect(done > 6_900)
        // The skipped cases have lone surrogates, which no decoder produces.
        #expect(notUTF8 < 10)
    }

    @Test(
        "the HTML tokenizer never reads past the end of a truncated html5lib case",
        .enabled(if: folder != nil, "there is no test data: MOCRA_TEST_DATA names its folder"))
    func cutAnywhere() throws {
        let guarded = GuardedBytes()
        let step = TestSize.pick(8, full: 1)
        for (index, item) in try Self.cases().enumerated() where index % step == 0 {
            guard let input = item.unescaped(item.input).map({ Array($0.utf8) }) else { continue }
            for name in item.initialStates ?? ["Data state"] {
                for end in 0..<input.count {
                    _ = unsafe guarded.with(input[..<end], .beforeGuard) {
                        unsafe Tokenized($0, $1, from: states[name]!, lastName: item.lastStartTag ?? "")
                            .tokens
                    }
                }
            }
        }
    }
}
