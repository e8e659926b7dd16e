/// Section `encryption`.
public struct EncryptionConfiguration: Sendable, Equatable {
    package static let providers = ["local", "aws-kms", "command"]

    /// Whether the data or state directory is encrypted.
    public var isEnabled = false
    /// What wraps the data key: `local`, `aws-kms` or `command`.
    public var kmsProvider = "local"
    /// The path of a 32-byte key file, an AWS KMS key, or the value of `$KMS_KEY_ID` in the commands.
    public var kmsKeyID: String?
    /// A shell command that reads the data key in Base64, and prints it wrapped.
    public var wrapCommand: String?
    /// A shell command that reverses `wrapCommand`.
    public var unwrapCommand: String?

    public init() {}
}
