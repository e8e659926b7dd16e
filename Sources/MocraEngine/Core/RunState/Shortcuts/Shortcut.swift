/// Ways in which a request differs from a browser's, to save work.
package struct Shortcut: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    /// Its link has lost a session id.
    package static let sessionID: Shortcut = Shortcut(rawValue: 1)
    /// Its link named a mirror.
    package static let mirror: Shortcut = Shortcut(rawValue: 2)
    /// It lacks the cookies that its site has set.
    package static let cookies: Shortcut = Shortcut(rawValue: 4)
    /// It is conditional.
    package static let validators: Shortcut = Shortcut(rawValue: 8)
}
