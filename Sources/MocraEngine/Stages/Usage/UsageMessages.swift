extension UsagePreferences {
    /// Names the purpose and quotes the rule. Nil if nothing is reserved.
    func reason(against purposes: [UsagePurpose]) -> String? {
        reservation(against: purposes).map { purpose, statement in
            "\(LogRow.reservedPrefix)\(purpose.rawValue) by \(statement.quotation)"
        }
    }
}

extension UsageConfiguration {
    /// For the commands that have a page without its origin's files.
    package static var ownSignalsNotice: String {
        "usage preferences are read only from headers and meta elements, not from robots.txt or tdmrep.json"
    }
}
