internal import CMocraOS
internal import Glibc
internal import Synchronization

/// Converts documents with `pdftotext` or `pandoc`, at most one process per core.
package enum DocumentConverter {
    package enum Source: Sendable {
        case bytes([UInt8])
        case file(path: String)
        /// The body was not downloaded in full.
        case truncated
    }

    private final class Cancellation: Sendable {
        let isSet = Atomic(false)
    }

    private static let pool = BlockingPool(
        name: "mocra-convert", threadsMax: ResourcePlan.process.converters)

    /// Converts a document in a child process. Cancelling the task kills the process.
    package static func convert(
        _ source: Source, from format: DocumentFormat
    ) async -> Result<ConvertedDocument, ContentError> {
        guard let program = ConverterProgram(for: format) else { return .failure(.unsupportedDocument) }
        let cancellation = Cancellation()
        return await withTaskCancellationHandler {
            await pool.run {
                do throws(FileDescriptor.Failure) {
                    return try run(program, on: source, cancellation)
                } catch {
                    return .failure(program.failed("could not run: \(error.reason)"))
                }
            }
        } onCancel: {
            cancellation.isSet.store(true, ordering: .relaxed)
        }
    }

    private static func run(
        _ program: ConverterProgram, on source: Source, _ cancellation: Cancellation
    ) throws(FileDescriptor.Failure) -> Result<ConvertedDocument, ContentError> {
        let cancelled = program.failed("was cancelled")
        if cancellation.isSet.load(ordering: .relaxed) { return .failure(cancelled) }
        let input: FileDescriptor
        switch source {
        case .truncated: return .failure(program.truncated)
        case .file(let path): input = try FileDescriptor(path, flags: O_RDONLY)
        case .bytes(let bytes):
            input = try FileDescriptor(owning: mocra_file_create_in_memory())
            try input.write(bytes)
        }
        let output = try FileDescriptor(owning: mocra_file_create_in_memory())
        let errors = try FileDescriptor(owning: mocra_file_create_in_memory())
        let process = withExtendedLifetime(input) {
            unsafe mocra_converter_start(
                program.command, input.number, output.number, errors.number, program.limits)
        }
        if process == -ENOENT { return .failure(program.missing) }
        guard process > 0 else { throw FileDescriptor.Failure(-process) }
        guard let status = wait(for: process, cancellation) else {
            return .failure(cancellation.isSet.load(ordering: .relaxed) ? cancelled : program.limited)
        }
        guard status == 0 else {
            let messages = String(decoding: try errors.read(bytesMax: 4_096), as: UTF8.self)
            return .failure(program.failure(status: status, messages: messages))
        }
        return program.document(from: try output.read(bytesMax: program.outputBytesMax))
    }

    /// Waits for the process, and returns its status. Nil if it was killed for a timeout or a cancellation.
    private static func wait(for process: Int32, _ cancellation: Cancellation) -> Int32? {
        let deadline = ContinuousClock.now + .seconds(ConverterProgram.timeoutSeconds)
        var status: Int32 = 0
        while unsafe !mocra_converter_poll(process, &status) {
            guard ContinuousClock.now < deadline, !cancellation.isSet.load(ordering: .relaxed) else {
                mocra_converter_kill(process)
                return nil
            }
            usleep(2_000)
        }
        return status
    }
}
