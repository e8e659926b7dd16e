/// Section `backup`.
public struct BackupConfiguration: Sendable, Equatable {
    /// A directory or an `s3://` URL, in which `{node}` stands for the node's id. Nil schedules no backups.
    public var destination: String?
    /// The time between two scheduled backups, in milliseconds.
    public var intervalMs = 3_600_000
    /// The number of backups to retain.
    public var keep = 24
    /// The region that backups record. A backup of another region is refused, but one without a region is
    /// not.
    public var region: String?

    public init() {}

    package static func isRegion(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
    }
}

extension EngineConfiguration {
    static let storageKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "encryption.enabled", .node, .boolean(\.encryption.isEnabled),
            "Encrypt the data or state directory and its backups. See docs/security.md."),
        ConfigurationKey(
            "encryption.kms_provider", .node,
            .choice(EncryptionConfiguration.providers) {
                $0.encryption.kmsProvider
            } write: {
                $0.encryption.kmsProvider = $1
            }, "What wraps the data key."),
        ConfigurationKey(
            "encryption.kms_key_id", .node, .optionalText(\.encryption.kmsKeyID, lengthMax: 4_096),
            "Path of a 32-byte key file, AWS KMS key, or value of $KMS_KEY_ID in the commands."),
        ConfigurationKey(
            "encryption.wrap_command", .node, .optionalText(\.encryption.wrapCommand, lengthMax: 4_096),
            "Shell command that reads the data key in Base64 and prints it wrapped.", isSecret: true),
        ConfigurationKey(
            "encryption.unwrap_command", .node, .optionalText(\.encryption.unwrapCommand, lengthMax: 4_096),
            "Shell command that reverses wrap_command.", isSecret: true),
        ConfigurationKey(
            "backup.destination", .node, .optionalText(\.backup.destination, lengthMax: 4_096),
            "Directory or s3:// URL for a node's scheduled backups. {node} expands to its id.",
            mayHoldCredentials: true),
        ConfigurationKey(
            "backup.interval_secs", .node, .number(\.backup.intervalMs, 1_000...(365 * 86_400_000), .seconds),
            "Time between scheduled backups."),
        ConfigurationKey(
            "backup.keep", .node, .number(\.backup.keep, 1...100_000, .count),
            "Scheduled backups to retain."),
        ConfigurationKey(
            "backup.region", .node, .optionalText(\.backup.region, lengthMax: 63),
            "Region to record in backups. Backups of another region are refused."),
    ]

    var storageConflicts: [ConfigurationConflict] {
        var all: [ConfigurationConflict] = []
        if encryption.isEnabled, encryption.kmsKeyID == nil {
            all.append(.init("encryption.kms_key_id", nil, "the key that wraps the data key"))
        }
        let commands = [("wrap", encryption.wrapCommand), ("unwrap", encryption.unwrapCommand)]
        for case (let name, nil) in commands where encryption.isEnabled && encryption.kmsProvider == "command"
        {
            all.append(.init("encryption.\(name)_command", nil, "a shell command, for this kms_provider"))
        }
        if let region = backup.region, !BackupConfiguration.isRegion(region) {
            all.append(.init("backup.region", region, "a name of letters, digits, \"-\", \"_\" and \".\""))
        }
        guard let destination = backup.destination else { return all }
        let shown = RemoteFiles.place(of: destination)
        if let reason = RemoteFiles.refusal(of: destination) {
            all.append(.init("backup.destination", shown, "a directory or an s3:// URL (\(reason))"))
        } else if raft.isEnabled, FilePaths.urlScheme(of: destination) != nil, !destination.contains("{node}")
        {
            all.append(
                .init(
                    "backup.destination", shown, "a URL with {node}, so that each member has its own backups")
            )
        }
        return all
    }
}
