/// The statements that apply to one response.
package struct UsagePreferences: Sendable {
    package private(set) var statements: [UsageStatement] = []

    package init() {}

    /// Adds those of one source. Add the files first, then the header, and then the HTML: a valid
    /// `tdm-reservation` supersedes that of an earlier source. The other signals accumulate.
    package mutating func add(_ later: [UsageStatement]) {
        if later.contains(where: { $0.signal == .tdmReservation && !$0.isMalformed }) {
            statements.removeAll { $0.signal == .tdmReservation }
        }
        statements += later
    }

    /// The first statement that forbids one of the purposes. No other statement can lift it.
    package func reservation(against purposes: [UsagePurpose]) -> (UsagePurpose, UsageStatement)? {
        for statement in statements {
            if let purpose = purposes.first(where: statement.reserved.contains) {
                return (purpose, statement)
            }
        }
        return nil
    }
}
