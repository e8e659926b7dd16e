internal import CMocraOS
internal import Glibc
internal import Synchronization

/// Extracts the text of a PDF with `pdftotext`, at most one process per core.
package enum PDFText {
    package enum Source: Sendable {
        case bytes([UInt8])
        case file(path: String)
    }

    private final class Cancellation: Sendable {
        let isSet = Atomic(false)
    }

    private static let timeoutSeconds = 20
    private static let memoryBytesMax = 1 << 30
    private static let textBytesMax = 32 << 20
    private static let pool = BlockingPool(name: "mocra-pdf", threadsMax: max(1, ProcessorCount.available))

    /// The text, with blank lines between paragraphs and pages. Cancelling the task kills the process.
    package static func read(_ source: Source) async -> Result<String, ContentError> {
        let cancellation = Cancellation()
        return await withTaskCancellationHandler {
            await pool.run {
                do throws(FileDescriptor.Failure) {
                    return try run(source, cancellation)
                } catch {
                    return .failure(failed("pdftotext could not run: \(error.reason)"))
                }
            }
        } onCancel: {
            cancellation.isSet.store(true, ordering: .relaxed)
        }
    }

    private static func run(
        _ source: Source, _ cancellation: Cancellation
    ) throws(FileDescriptor.Failure) -> Result<String, ContentError> {
        if cancellation.isSet.load(ordering: .relaxed) { return .failure(cancelled) }
        let input: FileDescriptor
        switch source {
        case .file(let path): input = try FileDescriptor(path, flags: O_RDONLY)
        case .bytes(let bytes):
            input = try FileDescriptor(owning: mocra_file_create_in_memory())
            try input.write(bytes)
        }
        let output = try FileDescriptor(owning: mocra_file_create_in_memory())
        let errors = try FileDescriptor(owning: mocra_file_create_in_memory())
        // The CPU limit ends a process that outlives a crashed crawl.
        let limits = mocra_pdftotext_limits(
            memory_bytes: UInt64(memoryBytesMax), output_bytes: UInt64(textBytesMax),
            cpu_seconds: UInt64(timeoutSeconds + 1))
        let process = withExtendedLifetime(input) {
            mocra_pdftotext_start(input.number, output.number, errors.number, limits)
        }
        if process == -ENOENT { return .failure(missing) }
        guard process > 0 else { throw FileDescriptor.Failure(-process) }
        guard let status = wait(for: process, cancellation) else {
            return .failure(cancellation.isSet.load(ordering: .relaxed) ? cancelled : limited)
        }
        guard status == 0 else {
            let messages = String(decoding: try errors.read(bytesMax: 4_096), as: UTF8.self)
            return .failure(failure(status: status, messages: messages))
        }
        let text = String(decoding: try output.read(bytesMax: textBytesMax), as: UTF8.self)
        let pages = text.utf8.split(separator: 0x0C).map { Substring($0).trimmed }.filter { !$0.isEmpty }
        return pages.isEmpty ? .failure(scanned) : .success(pages.joined(separator: "\n\n"))
    }

    /// Nil if the process had to be killed.
    private static func wait(for process: Int32, _ cancellation: Cancellation) -> Int32? {
        let deadline = ContinuousClock.now + .seconds(timeoutSeconds)
        var status: Int32 = 0
        while unsafe !mocra_pdftotext_poll(process, &status) {
            guard ContinuousClock.now < deadline, !cancellation.isSet.load(ordering: .relaxed) else {
                mocra_pdftotext_kill(process)
                return nil
            }
            usleep(2_000)
        }
        return status
    }

    /// Source: pdftotext(1), where exit code 3 stands for the PDF's permissions.
    private static func failure(status: Int32, messages: String) -> ContentError {
        if status == 3 || messages.contains("Incorrect password") { return encrypted }
        let isOutOfMemory = messages.contains("Out of memory") || messages.contains("bad_alloc")
        if isOutOfMemory || [-SIGXFSZ, -SIGXCPU, -SIGKILL].contains(status) { return limited }
        let reason = messages.split(separator: "\n").last.map { HumanText.printable(String($0)) }
        return ContentError(
            code: "pdf_broken", cause: "pdftotext could not read the PDF (\(reason ?? "status \(status)"))",
            remedy: "download it and inspect it")
    }

    private static func failed(_ cause: String) -> ContentError {
        ContentError(code: "pdf_failed", cause: cause, remedy: "try again")
    }

    private static let cancelled = failed("reading the PDF was cancelled")
    private static let missing = ContentError(
        code: "pdftotext_missing", cause: "PDF text needs pdftotext, which is not on PATH",
        remedy: "install poppler-utils")
    private static let encrypted = ContentError(
        code: "pdf_encrypted", cause: "the PDF is encrypted",
        remedy: "download it and open it with its password"
    )
    private static let scanned = ContentError(
        code: "pdf_scanned", cause: "the PDF has no text and is probably scanned",
        remedy: "download it and run OCR on it")
    private static let limited = ContentError(
        code: "pdf_limit",
        cause: "pdftotext exceeded \(timeoutSeconds) s, \(HumanText.bytes(memoryBytesMax)) of memory or"
            + " \(HumanText.bytes(textBytesMax)) of text",
        remedy: "download the PDF and run pdftotext on it")
}
