/// The keys of one sink or downloader, from a file, the environment or flags.
///
/// A wrong value, and any key that you do not read, becomes a configuration error with its file and line.
/// Read every key that the type accepts, even after an error.
public struct ComponentSettings {
    var table: TableReader

    init(_ table: TableReader) { self.table = table }

    /// Returns a string, or nil if the key is missing or wrong.
    public mutating func string(_ key: String) -> String? { table.text(key) }

    /// Returns a string. If the key is missing or wrong, records the error and returns an empty string.
    public mutating func requiredString(_ key: String) -> String {
        if table.peek(key) == nil { table.fault(key, "missing, accepted: a string") }
        return table.text(key) ?? ""
    }

    /// Returns an integer, or nil if the key is missing, wrong or out of range.
    public mutating func integer(_ key: String, in range: ClosedRange<Int>) -> Int? {
        table.count(key, range)
    }

    /// Returns a Boolean, or nil if the key is missing or wrong.
    public mutating func boolean(_ key: String) -> Bool? { table.flag(key) }

    /// Records an error for a key. The message should say what is accepted.
    public func reject(_ key: String, _ message: String) {
        guard let value = table.peek(key) else { return table.fault(key, message) }
        table.fault(key, value, message)
    }
}
