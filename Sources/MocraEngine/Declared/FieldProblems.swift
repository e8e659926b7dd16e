/// The values of one page that failed to convert, or converted with a doubt.
struct FieldProblems {
    private struct Entry {
        var field: DeclaredField
        var problem: ConversionProblem
        var hasValue: Bool
        var example: String
        var count = 1

        var kind: DeclaredField.Kind { field.elementKind ?? field.kind ?? .string }

        var code: String {
            if problem == .splitDigits { return "ambiguous_value" }
            guard hasValue else { return problem == .ambiguous ? "ambiguous_value" : "conversion_failed" }
            return problem == .ambiguous ? "ambiguous_decimal" : "partial_number"
        }

        var cause: String {
            switch (problem, hasValue) {
            case (.ambiguous, true): "the number is ambiguous, and its point was read as a decimal point"
            case (.ambiguous, false): "the value is ambiguous and was not converted to \(kind.rawValue)"
            case (.partialMatch, true): "the pattern matched only part of what may be one number"
            case (.splitDigits, _): "the digits are in adjacent elements, and may not be one number"
            default: "the value could not be converted to \(kind.rawValue)"
            }
        }

        var remedy: String {
            let locale = "set `locale` (such as \"en-US\" or \"de\")"
            if kind == .time {
                return locale + " or `format` (such as \"%d/%m/%Y\"), or narrow it with `match`"
            }
            return switch problem {
            case .ambiguous: locale
            case .partialMatch: "remove the pattern, or include the sign, separators and multiplier in it"
            case .splitDigits: "select one element, or join them with XPath: concat(span[1], '.', span[2])"
            case .invalid: "select the value with `match`, or change the selector or `type`"
            }
        }
    }

    private var entries: [Entry] = []

    mutating func record(_ conversion: Conversion<DeclaredValue>, of field: DeclaredField, text: String) {
        guard let problem = conversion.problem else { return }
        let example = String(text.unicodeScalars.prefix(80)).debugDescription
        let entry = Entry(field: field, problem: problem, hasValue: conversion.value != nil, example: example)
        if let index = entries.firstIndex(where: { $0.field.name == field.name && $0.cause == entry.cause }) {
            entries[index].count += 1
        } else {
            entries.append(entry)
        }
    }

    func warnings(node: String, url: String) -> [CrawlWarning] {
        entries.map {
            CrawlWarning(
                $0.code, subject: "\(node)/\($0.field.name)", count: $0.count,
                example: "\($0.example) at \(url)", cause: $0.cause, remedy: $0.remedy)
        }
    }

    /// Why these fields have no value although the page has text for them.
    func explanations(for names: [String]) -> [String] {
        entries.filter { !$0.hasValue && names.contains($0.field.name) }.map {
            "\($0.field.name) is \($0.example): \($0.cause); \($0.remedy)"
        }
    }
}
