import FoundationEssentials
import MocraFastPath

/// A string with placeholders, such as `https://shop.example/{{input.id}}`.
///
/// `{{input.x}}` is a field of the step's input, and `{{page.url}}` is the current page. `{{env.X}}` and
/// `{{secret.x}}` are resolved once, when the module is read.
struct DeclaredTemplate: Sendable {
    private enum Part: Sendable {
        case literal(String)
        /// An environment variable or a secret. Unlike a literal, it is escaped in a URL.
        case known(String)
        case input(String)
        case page
    }

    /// Why a string is not a valid template.
    struct Fault: Error {
        var message: String
    }

    private let parts: [Part]
    /// Whether it has a `{{secret.x}}` placeholder.
    let hasSecret: Bool

    /// Errors: `Fault`.
    init(_ text: String, _ secrets: DeclaredSecrets) throws(Fault) {
        var parts: [Part] = []
        var hasSecret = false
        var rest = text[...]
        while let open = rest.firstRange(of: "{{") {
            if open.lowerBound > rest.startIndex { parts.append(.literal(String(rest[..<open.lowerBound]))) }
            rest = rest[open.upperBound...]
            guard let close = rest.firstRange(of: "}}") else {
                throw Fault(message: "found {{ without a closing }}")
            }
            let name = rest[..<close.lowerBound].trimmed
            hasSecret = hasSecret || name.hasPrefix("secret.")
            parts.append(try Self.part(name, secrets))
            rest = rest[close.upperBound...]
        }
        if !rest.isEmpty { parts.append(.literal(String(rest))) }
        self.parts = parts
        self.hasSecret = hasSecret
    }

    /// Text from a page, in which `{{` has no meaning.
    init(literal: String) {
        parts = [.literal(literal)]
        hasSecret = false
    }

    /// Whether it has a secret or an environment variable.
    var hasLocalValue: Bool { parts.contains { if case .known = $0 { true } else { false } } }

    private static func part(_ name: Substring, _ secrets: DeclaredSecrets) throws(Fault) -> Part {
        if name == "page.url" { return .page }
        let dot = name.firstIndex(of: ".") ?? name.endIndex
        let field = String(name[dot...].dropFirst())
        switch name[..<dot] {
        case "input" where !field.isEmpty: return .input(field)
        case "env" where !field.isEmpty: return .known(try secrets.variable(field))
        case "secret" where !field.isEmpty: return .known(try secrets.secret(field))
        default:
            throw Fault(
                message: "found {{\(name)}}, accepted: {{input.FIELD}}, {{env.NAME}}, {{secret.NAME}},"
                    + " {{page.url}}")
        }
    }

    /// The fields of the input that it needs.
    var inputs: [String] {
        parts.compactMap { if case .input(let name) = $0 { name } else { nil } }
    }

    /// The constant start of its text, and whether that is the whole text.
    var prefix: (text: String, isWhole: Bool) {
        var text = ""
        for part in parts {
            switch part {
            case .literal(let literal): text += literal
            case .known(let known): text += text.isEmpty ? known : Self.escaped(known)
            case .input, .page: return (text, false)
            }
        }
        return (text, true)
    }

    /// The template's value. A single `{{input.x}}` keeps the field's type, so a number stays a number.
    func value(_ input: DeclaredInput, page: String?) throws(DeclaredError) -> DeclaredValue {
        if parts.count == 1, case .input(let name) = parts[0] { return try Self.field(name, input) }
        return .text(try text(input, page: page))
    }

    /// The text with its placeholders filled in.
    ///
    /// - Parameter isURL: Whether to percent-encode the values, except one at the very start: `a/b?c` becomes
    ///   `a%2Fb%3Fc`.
    func text(_ input: DeclaredInput, page: String?, isURL: Bool = false) throws(DeclaredError) -> String {
        var text = ""
        for part in parts {
            let filling: String
            switch part {
            case .literal(let literal):
                text += literal
                continue
            case .known(let known): filling = known
            case .input(let name): filling = try Self.field(name, input).text
            case .page: filling = page ?? ""
            }
            text += isURL && !text.isEmpty ? Self.escaped(filling) : filling
        }
        return text
    }

    /// Percent-encodes everything but letters, digits and `-._~` (RFC 3986 §2.3).
    static func escaped(_ text: String, in encoding: URLQueryEncoding = .utf8) -> String {
        PercentEncoding.encoded(encoding.bytes(of: text))
    }

    private static func field(_ name: String, _ input: DeclaredInput) throws(DeclaredError) -> DeclaredValue {
        if let value = input.fields[name], value != .null { return value }
        if name == "url", let page = input.page { return .text(page) }
        throw DeclaredError(
            message: "the input has no \"\(name)\": make the field required in the step that extracts it")
    }
}

/// Why a declared step cannot process its input or page.
struct DeclaredError: Error, CustomStringConvertible {
    var message: String
    var description: String { message }
}

/// Resolves `{{env.X}}` and `{{secret.x}}`.
struct DeclaredSecrets: Sendable {
    /// The directories with secrets, in search order.
    let directories: [String]

    /// - Parameter file: The module's file. A directory `secrets` beside it is searched last.
    init(file: String) {
        let beside = URL(fileURLWithPath: file).deletingLastPathComponent().appendingPathComponent("secrets")
        // systemd provides credentials here, and container runtimes in /run/secrets.
        let credentials = ProcessInfo.processInfo.environment["CREDENTIALS_DIRECTORY"]
        directories = [credentials, "/run/secrets", beside.path].compactMap { $0 }
    }

    func variable(_ name: String) throws(DeclaredTemplate.Fault) -> String {
        guard let value = ProcessInfo.processInfo.environment[name] else {
            throw DeclaredTemplate.Fault(message: "the environment variable \(name) is not set")
        }
        return value
    }

    /// The contents of a secret's file, without surrounding whitespace.
    func secret(_ name: String) throws(DeclaredTemplate.Fault) -> String {
        guard !name.contains("/"), !name.hasPrefix(".") else {
            throw DeclaredTemplate.Fault(
                message: "found \(name.debugDescription), accepted: the name of a file")
        }
        for directory in directories {
            let path = "\(directory)/\(name)"
            guard FileManager.default.isReadableFile(atPath: path) else { continue }
            do throws(TextFileError) {
                return String(try TextFile(path: path).secret()[...].trimmed)
            } catch {
                if !error.isMissing { throw DeclaredTemplate.Fault(message: error.description) }
            }
        }
        throw DeclaredTemplate.Fault(
            message:
                "secret \(name) is missing or unreadable: create the file \(directories.last ?? "")/\(name)")
    }
}
