// Parses TOML and YAML into values with positions. This is the only file that uses toml++ and Yams.

internal import CTOML
internal import Yams

/// A parsed TOML or YAML file.
package struct ConfigurationFile: Sendable {
    /// The file's name, as given.
    package let name: String
    package let root: FileValue

    /// Reads a file: YAML by its suffix (`.yaml`, `.yml`), else TOML.
    ///
    /// Errors: `FileFaults` for a file that cannot be read, and for the first fault of its syntax.
    package init(path: String) throws(FileFaults) {
        let file: TextFile
        do throws(TextFileError) {
            file = try TextFile(path: path)
        } catch {
            throw Self.fault(path, error.reason)
        }
        let isYAML = [".yaml", ".yml"].contains { path.lowercased().hasSuffix($0) }
        try self.init(name: path, isYAML ? .yaml : .toml, Array(file.text.utf8))
    }

    /// Parses TOML that is part of the program.
    package init(name: String, toml: String) throws(FileFaults) {
        try self.init(name: name, .toml, Array(toml.utf8))
    }

    enum Language: Sendable { case toml, yaml }

    /// Parses `bytes`, and throws `FileFaults` for the first syntax error.
    init(name: String, _ language: Language, _ bytes: [UInt8]) throws(FileFaults) {
        self.name = name
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw Self.fault(name, "the file is not UTF-8")
        }
        root =
            switch language {
            case .toml: try Self.toml(bytes, name)
            case .yaml: try Self.yaml(text, name)
            }
    }

    private static func fault(
        _ file: String, _ message: String, _ place: FilePlace = FilePlace(line: 1, column: 1)
    ) -> FileFaults {
        FileFaults(faults: [FileFault(file: file, place: place, key: "", message: message)])
    }

    // MARK: TOML

    private static func toml(_ bytes: [UInt8], _ name: String) throws(FileFaults) -> FileValue {
        // The parser limits nested brackets, but not dotted keys such as a.b.c.
        guard !hasLongKey(bytes) else { throw fault(name, "nested more than \(depthMax) levels deep") }
        let read = unsafe bytes.withUnsafeBytes { bytes in
            unsafe mocra_toml_read(bytes.baseAddress?.assumingMemoryBound(to: CChar.self), bytes.count)
        }
        guard let document = unsafe read else { throw fault(name, "out of memory while parsing") }
        defer { unsafe mocra_toml_free(document) }
        guard let nodes = unsafe document.pointee.nodes else {
            let place = unsafe FilePlace(
                line: Int(document.pointee.line), column: Int(document.pointee.column))
            let message = unsafe String(cString: document.pointee.error)
            throw fault(name, redacted(message, at: place, in: bytes), place)
        }
        return unsafe value(UnsafeBufferPointer(start: nodes, count: document.pointee.count), 0)
    }

    /// toml++ quotes the token that it could not parse, which may be an unquoted secret.
    private static func redacted(_ message: String, at place: FilePlace, in bytes: [UInt8]) -> String {
        guard let line = TextFile.lines(of: bytes).first(where: { $0.number == place.line }),
            Redaction.namesSecret(line.text.prefix(place.column)), !message.contains("redefine")
        else { return message }
        return message.prefix { $0 != ":" } + ": check that the value is a correctly quoted string"
    }

    private static func value(_ nodes: UnsafeBufferPointer<mocra_toml_node>, _ place: Int) -> FileValue {
        let node = unsafe nodes[place]
        var children: [FileValue.Entry] = []
        var next = unsafe node.first
        while next != 0 {
            let child = unsafe nodes[next]
            children.append(
                FileValue.Entry(
                    key: unsafe text(child.key, child.key_bytes), value: unsafe value(nodes, next)))
            next = unsafe child.next
        }
        let kind: FileValue.Kind =
            switch unsafe mocra_toml_kind(node.kind) {
            case MOCRA_TOML_TABLE: .table(children)
            case MOCRA_TOML_ARRAY: .array(children.map(\.value))
            case MOCRA_TOML_STRING: .text(unsafe text(node.text, node.text_bytes))
            case MOCRA_TOML_INTEGER: .integer(Int(unsafe node.integer))
            case MOCRA_TOML_FLOAT: .number(unsafe node.number)
            case MOCRA_TOML_BOOLEAN: .boolean(unsafe node.boolean)
            default: .time(unsafe text(node.text, node.text_bytes))
            }
        return FileValue(kind: kind, place: unsafe FilePlace(line: Int(node.line), column: Int(node.column)))
    }

    private static func text(_ start: UnsafePointer<CChar>?, _ count: Int) -> String {
        guard let start = unsafe start else { return "" }
        return unsafe String(
            decoding: UnsafeRawBufferPointer(start: start, count: count), as: UTF8.self)
    }

    // MARK: YAML

    /// The maximum nesting depth, and the maximum number of values after expanding aliases.
    private static let depthMax = 500
    private static let valuesMax = 100_000

    private static func yaml(_ text: String, _ name: String) throws(FileFaults) -> FileValue {
        // Yams recurses without a depth limit.
        guard !isDeep(text) else { throw fault(name, "nested more than \(depthMax) levels deep") }
        let node: Yams.Node?
        do {
            node = try Yams.compose(yaml: text)
        } catch let error as YamlError {
            switch error {
            case .scanner(_, let problem, let mark, _), .parser(_, let problem, let mark, _),
                .composer(_, let problem, let mark, _):
                throw fault(name, problem, FilePlace(line: mark.line, column: mark.column))
            // The descriptions of these errors quote lines of the file, which may hold secrets.
            case .duplicatedKeysInMapping(let keys, let context):
                throw fault(
                    name, "duplicate key \(keys.joined(separator: ", "))",
                    FilePlace(line: context.mark.line, column: context.mark.column))
            case .reader(let problem, _, _, _): throw fault(name, problem)
            default: throw fault(name, "\(error)")
            }
        } catch {
            throw fault(name, "\(error)")
        }
        guard let node else { return FileValue(kind: .table([]), place: FilePlace(line: 1, column: 1)) }
        var valuesLeft = valuesMax
        let root = value(node, &valuesLeft)
        guard valuesLeft > 0 else {
            throw fault(name, "aliases expand to more than \(valuesMax) values")
        }
        return root
    }

    /// Whether a dotted key has too many parts. A string with very many dots can be a false positive.
    private static func hasLongKey(_ bytes: [UInt8]) -> Bool {
        var dots = 0
        for byte in bytes {
            switch byte {
            case UInt8(ascii: "."): dots += 1
            case UInt8(ascii: "="), UInt8(ascii: ","), UInt8(ascii: "\n"), UInt8(ascii: "["),
                UInt8(ascii: "{"):
                dots = 0
            default: break
            }
            if dots > depthMax { return true }
        }
        return false
    }

    /// Whether brackets, indentation or anchors nest implausibly deep. A string with very many brackets can
    /// be a false positive.
    private static func isDeep(_ text: String) -> Bool {
        var brackets = 0
        var signs = 0
        // Each anchor can add a level, by containing an alias of the previous one.
        var anchors = 0
        var isAtStart = true
        var previous = UInt8(ascii: " ")
        for byte in text.utf8 {
            defer { previous = byte }
            switch byte {
            case UInt8(ascii: "\n"), UInt8(ascii: "\r"): (signs, isAtStart) = (0, true)
            case UInt8(ascii: " "), UInt8(ascii: "-"), UInt8(ascii: "?"), UInt8(ascii: ":"):
                if isAtStart { signs += 1 }
            case UInt8(ascii: "["), UInt8(ascii: "{"): (brackets, isAtStart) = (brackets + 1, false)
            case UInt8(ascii: "]"), UInt8(ascii: "}"): (brackets, isAtStart) = (brackets - 1, false)
            case UInt8(ascii: "&") where previous == UInt8(ascii: " "):
                (anchors, isAtStart) = (anchors + 1, false)
            default: isAtStart = false
            }
            if brackets > depthMax || signs > 2 * depthMax || anchors > 2 * depthMax { return true }
        }
        return false
    }

    private static func value(_ node: Yams.Node, _ valuesLeft: inout Int) -> FileValue {
        let place = node.mark.map { FilePlace(line: $0.line, column: $0.column) }
        var value = FileValue(kind: kind(node, &valuesLeft), place: place ?? FilePlace(line: 1, column: 1))
        if value.typed != nil { value.spelling = node.scalar?.string }
        return value
    }

    private static func kind(_ node: Yams.Node, _ valuesLeft: inout Int) -> FileValue.Kind {
        valuesLeft -= 1
        guard valuesLeft > 0 else { return .null }
        if let mapping = node.mapping {
            var entries: [FileValue.Entry] = []
            for (key, node) in mapping where valuesLeft > 0 {
                entries.append(FileValue.Entry(key: key.string ?? "", value: value(node, &valuesLeft)))
            }
            return .table(entries)
        }
        if let sequence = node.sequence {
            var values: [FileValue] = []
            for node in sequence where valuesLeft > 0 { values.append(value(node, &valuesLeft)) }
            return .array(values)
        }
        guard let scalar = node.scalar else { return .null }
        // A quoted scalar is always a string.
        guard scalar.style == .plain || scalar.style == .any else { return .text(scalar.string) }
        if node.null != nil { return .null }
        // Yams reads 1:2:3 in base 60 and overflows on long ones.
        if scalar.string.contains(":"), scalar.string.utf8.count > 16 { return .text(scalar.string) }
        if let boolean = node.bool { return .boolean(boolean) }
        if let integer = node.int { return .integer(integer) }
        if let number = node.float { return .number(number) }
        return .text(scalar.string)
    }
}
