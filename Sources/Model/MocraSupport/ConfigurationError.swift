/// One error in a configuration.
public struct ConfigurationError: Error, Sendable, Equatable, CustomStringConvertible {
    public enum Fault: Sendable, Equatable {
        /// The key does not exist. `nearest` is a similar key, if there is one.
        case unknownKey(nearest: String?)
        /// Not a value of the key's type, or out of its range.
        case notAccepted
    }

    /// `section.key`.
    public var key: String
    public var fault: Fault
    /// The value as it was given.
    public var found: String
    /// A description of the accepted values; empty for an unknown key.
    public var accepted: String

    public init(key: String, fault: Fault, found: String, accepted: String) {
        self.key = key
        self.fault = fault
        self.found = found
        self.accepted = accepted
    }

    /// One line: key, found, accepted.
    public var description: String {
        switch fault {
        case .unknownKey(.some(let nearest)): "\(key): no such key; did you mean \(nearest)?"
        case .unknownKey(nil): "\(key): no such key"
        case .notAccepted: "\(key): found \(found.debugDescription), accepted: \(accepted)"
        }
    }
}
