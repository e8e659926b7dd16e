import ArgumentParser
internal import MocraEngine

/// Lists a command's options with their values, including the defaults, so that no benchmark can omit one.
enum Parameters {
    /// These do not affect the measurement, or are paths of this machine's programs.
    private static let omitted: Set<String> = [
        "saving", "json", "python", "peer_folder", "mocra", "scrapy", "aged",
    ]

    static func of(_ command: Any) -> [String: String] {
        var parameters: [String: String] = [:]
        for child in Mirror(reflecting: command).children {
            // The storage of a property wrapper has the property's name after an underscore.
            let name = String((child.label ?? "").dropFirst()).snakeCased
            guard let value = (child.value as? any ParsedProperty)?.parsedValue, !omitted.contains(name)
            else {
                continue
            }
            if let group = value as? any ParsableArguments {
                parameters.merge(of(group)) { first, _ in first }
            } else {
                parameters[name] = text(of: value, named: name)
            }
        }
        return parameters
    }

    /// Formats an option's value. Results get published, so header values, bodies and credentials in URLs are
    /// left out.
    private static func text(of value: Any, named name: String) -> String? {
        let mirror = Mirror(reflecting: value)
        if mirror.displayStyle == .optional || mirror.displayStyle == .collection {
            let parts = mirror.children.compactMap { Self.text(of: $0.value, named: name) }
            return parts.isEmpty ? nil : parts.joined(separator: ", ")
        }
        let text = "\((value as? any RawRepresentable).map { $0.rawValue as Any } ?? value)"
        if value is Double, text.hasSuffix(".0") { return String(text.dropLast(2)) }
        return switch name {
        case "header": String(text.prefix { $0 != ":" })
        case "body": Display.count(text.utf8.count, "byte")
        default: Redaction.text(text)
        }
    }
}

private protocol ParsedProperty {
    var parsedValue: Any { get }
}

extension Option: ParsedProperty {
    fileprivate var parsedValue: Any { wrappedValue }
}

extension Flag: ParsedProperty {
    fileprivate var parsedValue: Any { wrappedValue }
}

extension Argument: ParsedProperty {
    fileprivate var parsedValue: Any { wrappedValue }
}

extension OptionGroup: ParsedProperty {
    fileprivate var parsedValue: Any { wrappedValue }
}
