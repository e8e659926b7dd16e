/// Reads a table of librdkafka properties.
enum KafkaProperties {
    /// Nested tables become dotted names, so `linger.ms = 5` and `"linger.ms" = 5` are the same.
    static func read(_ value: FileValue, _ path: String, _ faults: FaultList) -> [String: String] {
        guard var table = TableReader(value, path, faults) else { return [:] }
        var properties: [String: String] = [:]
        for entry in table.all() {
            if case .table = entry.value.kind {
                for (name, text) in read(entry.value, table.path(of: entry.key), faults) {
                    properties["\(entry.key).\(name)"] = text
                }
            } else if let text = entry.value.typed, !(text + entry.key).utf8.contains(0) {
                properties[entry.key] = text
            } else {
                table.fault(entry.key, entry.value, "accepted: a string without NUL, a number or a Boolean")
            }
        }
        return properties
    }

    /// The value for display, masked if the name suggests a secret.
    static func shown(_ name: String, _ value: String) -> String {
        Redaction.namesSecret(name[...]) || name.hasSuffix(".config") ? Redaction.mask : value
    }
}
