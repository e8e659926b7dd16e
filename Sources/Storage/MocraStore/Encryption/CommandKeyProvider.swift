import FoundationEssentials
import Glibc

/// Wraps through shell commands, such as those of Vault, Google Cloud KMS and Azure Key Vault.
///
/// Keys pass through pipes only. The commands come from the configuration, and never from a data directory or
/// a backup, which somebody else may have written.
struct CommandKeyProvider: KeyProvider {
    private static let timeout = Duration.seconds(30)
    /// Also the limit of the input, which therefore fits into a pipe.
    private static let outputBytesMax = 4_096

    func wrap(_ key: DataKey, _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        let input = Array(Data(key.bytes).base64EncodedString().utf8)
        return try run(settings.wrapCommand, "encryption.wrap_command", input, settings)
    }

    func unwrap(_ wrapped: [UInt8], _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        let output = try run(settings.unwrapCommand, "encryption.unwrap_command", wrapped, settings)
        let text = String(decoding: output, as: UTF8.self).filter { !$0.isWhitespace }
        guard let bytes = Data(base64Encoded: text) else {
            throw KeyError("encryption.unwrap_command did not print a key in Base64")
        }
        return Array(bytes)
    }

    private func run(
        _ command: String?, _ name: String, _ input: [UInt8], _ settings: EncryptionConfiguration
    )
        throws(KeyError) -> [UInt8]
    {
        guard let command else { throw KeyError("\(name) is not set") }
        // The id may come from a directory's key file, and the command might use it unquoted.
        let id = settings.kmsKeyID ?? ""
        guard !id.hasPrefix("-"), id.allSatisfy({ $0.isLetter || $0.isNumber || "-_./:@=+".contains($0) })
        else {
            throw KeyError("encryption.kms_key_id accepts letters, digits and -_./:@=+ for a command")
        }
        guard input.count <= Self.outputBytesMax else { throw KeyError("the wrapped key is too long") }
        let result: Outcome
        do throws(FileDescriptor.Failure) {
            let (output, errors) = (try Self.makePipe(), try Self.makePipe())
            let process = try Self.start(command, id, input, output.writing, errors.writing)
            result = Self.wait(for: process, output.reading, errors.reading)
            withExtendedLifetime((output, errors)) {}
        } catch {
            throw KeyError("\(name) cannot be started: \(error.reason)")
        }
        guard result.output.count <= Self.outputBytesMax else {
            throw KeyError("\(name) printed more than \(Self.outputBytesMax) bytes")
        }
        guard let status = result.status else { throw KeyError("\(name) did not finish within 30 s") }
        if status == 0, !result.output.isEmpty { return result.output }
        let messages = String(decoding: result.errors, as: UTF8.self)
            .replacing(String(decoding: input, as: UTF8.self), with: Redaction.mask)
            .split(whereSeparator: \.isWhitespace).joined(separator: " ")
        let code = status & 0x7F == 0 ? "exit code \(status >> 8)" : "signal \(status & 0x7F)"
        let what = status == 0 ? "printed nothing" : "failed with \(code)"
        throw KeyError("\(name) \(what)" + (messages.isEmpty ? "" : ": \(HumanText.printable(messages))"))
    }

    // MARK: The process

    private struct Outcome {
        /// As from waitpid(2). Nil if the process had to be killed.
        var status: Int32?
        var output: [UInt8] = []
        var errors: [UInt8] = []
    }

    private static func makePipe() throws(FileDescriptor.Failure)
        -> (reading: FileDescriptor, writing: FileDescriptor)
    {
        var ends: [Int32] = [-1, -1]
        guard unsafe pipe(&ends) == 0 else { throw FileDescriptor.Failure(errno) }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        return (try FileDescriptor(owning: ends[0]), try FileDescriptor(owning: ends[1]))
    }

    /// Returns a pipe that holds the input, and whose other end is closed.
    private static func filledPipe(_ input: [UInt8]) throws(FileDescriptor.Failure) -> FileDescriptor {
        let ends = try makePipe()
        try ends.writing.write(input)
        return ends.reading
    }

    /// Starts a process group, so that a timeout ends the shell's children too.
    private static func start(
        _ command: String, _ id: String, _ input: [UInt8], _ output: FileDescriptor, _ errors: FileDescriptor
    ) throws(FileDescriptor.Failure) -> pid_t {
        let pipe = try filledPipe(input)
        defer { withExtendedLifetime(pipe) {} }
        // The command may have a token, and other users can read arguments.
        let own = ["KMS_KEY_ID": id, "MOCRA_KEY_COMMAND": command]
        let variables = ProcessInfo.processInfo.environment.merging(own) { $1 }
        return try ProcessGroup.start(
            ["/bin/sh", "-c", #"eval "$MOCRA_KEY_COMMAND""#], environment: variables.map { "\($0)=\($1)" },
            descriptors: [0: pipe.number, 1: output.number, 2: errors.number])
    }

    private static func wait(for process: pid_t, _ output: FileDescriptor, _ errors: FileDescriptor)
        -> Outcome
    {
        let deadline = ContinuousClock.now + timeout
        var (outcome, status) = (Outcome(), Int32(0))
        while ContinuousClock.now < deadline, outcome.output.count <= outputBytesMax {
            let hasEnded = unsafe waitpid(process, &status, WNOHANG) == process
            outcome.output += drain(output)
            outcome.errors += drain(errors).prefix(max(0, outputBytesMax - outcome.errors.count))
            if hasEnded {
                outcome.status = status
                return outcome
            }
            usleep(5_000)
        }
        kill(-process, SIGKILL)
        while unsafe waitpid(process, &status, 0) < 0, errno == EINTR {}
        return outcome
    }

    /// What a pipe holds now.
    private static func drain(_ pipe: FileDescriptor) -> ArraySlice<UInt8> {
        var entry = pollfd(fd: pipe.number, events: Int16(POLLIN), revents: 0)
        guard unsafe poll(&entry, 1, 0) > 0 else { return [] }
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        let count = unsafe read(pipe.number, &buffer, buffer.count)
        return buffer.prefix(max(0, count))
    }
}
