/// Ways in which a request differs from a browser's, to save work.
struct Shortcut: OptionSet, Sendable {
    let rawValue: UInt8

    /// Its link has lost a session id.
    static let sessionID: Shortcut = Shortcut(rawValue: 1)
    /// Its link named a mirror.
    static let mirror: Shortcut = Shortcut(rawValue: 2)
    /// It lacks the cookies that its site has set.
    static let cookies: Shortcut = Shortcut(rawValue: 4)
    /// It is conditional.
    static let validators: Shortcut = Shortcut(rawValue: 8)
}
