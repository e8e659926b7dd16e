import MocraFastPath

/// Reads one entry of a step's `fields`.
struct DeclaredFieldReader {
    let faults: FaultList
    let secrets: DeclaredSecrets
    /// The module's default locale.
    let locale: ValueLocale?
    let namespaces: [String: String]

    private enum Origin: String, CaseIterable { case match, page }

    func field(_ name: String, _ value: FileValue, _ path: String) -> DeclaredField? {
        guard var table = TableReader(value, path, faults) else { return nil }
        let template = table.template("value", secrets)
        var expression = table.expression(
            namespaces, isNeeded: template == nil && table.value("content") == nil)
        let content = DeclaredContent(&table, selector: expression)
        let kind: DeclaredField.Kind? = table.choice("type")
        let elementKind: DeclaredField.Kind? = table.choice("of")
        let isRequired = table.flag("required") ?? false
        let isTrimmed = table.flag("trim") ?? true
        let isCompact = table.flag("compact") ?? false
        let origin: Origin? = table.choice("from")
        let match = table.pattern("match")
        let locale = table.locale()
        let format = table.read("format", DateFormat.accepted) { kind in
            if case .text(let text) = kind { DateFormat(text) } else { nil }
        }
        if format != nil, elementKind ?? kind != .time { table.fault("format", "requires the type \"time\"") }
        if locale != nil, ![.int, .float, .time].contains(elementKind ?? kind) {
            table.fault("locale", "requires the type \"int\", \"float\" or \"time\"")
        }
        var pattern = match
        if match == nil, case .regex(let own)? = expression?.steps.last { pattern = own }
        var fallback: DeclaredValue?
        if let value = table.value("default") {
            fallback = Self.scalar(value, kind) ?? Self.list(value, of: elementKind)
            if fallback == nil { table.fault("default", value, "found \(value.found), accepted: a value") }
        }
        table.finish()
        if elementKind != nil, kind != .list { table.fault("of", "requires type = \"list\"") }
        if isCompact, kind != .list { table.fault("compact", "requires type = \"list\"") }
        if kind == .list { expression = expression?.includingEmptyCells }
        if template?.hasSecret == true { table.fault("value", "an item cannot contain a secret") }
        let source =
            content.map(DeclaredField.Source.content) ?? template.map(DeclaredField.Source.template)
            ?? expression.map(DeclaredField.Source.expression)
        guard let source else { return nil }
        return DeclaredField(
            name: name, source: source, kind: kind, elementKind: elementKind, isRequired: isRequired,
            fallback: fallback, isTrimmed: isTrimmed, match: match, locale: locale ?? self.locale,
            format: format, splitsNumbers: pattern?.looksAround ?? false, isCompact: isCompact,
            isPageLevel: expression.map { origin == .page || $0.isPageLevel }
                ?? (origin == .page && content != nil))
    }

    /// The field's type decides whether YAML's `no` or `01234` is text.
    private static func scalar(_ value: FileValue, _ kind: DeclaredField.Kind?) -> DeclaredValue? {
        switch kind {
        case .string, .url, .time, .file: value.string.map(DeclaredValue.text) ?? DeclaredValue(value.kind)
        case .int, .float, .bool: DeclaredValue(value.decimalKind)
        case .list, nil: DeclaredValue(value.untypedKind)
        }
    }

    private static func list(_ value: FileValue, of kind: DeclaredField.Kind?) -> DeclaredValue? {
        guard case .array(let values) = value.kind else { return nil }
        let elements = values.compactMap { scalar($0, kind) }
        return elements.count == values.count ? .list(elements) : nil
    }
}
