internal import CMocraOS
internal import Glibc

/// An external program that converts documents: its command, its limits and its errors.
struct ConverterProgram: Sendable {
    static let timeoutSeconds = 20
    private static let memoryBytesMax: Int = ResourcePlan.process.converterBytes

    /// Words separated by spaces.
    let command: String
    let outputBytesMax: Int
    private let isPDF: Bool

    private var name: String { isPDF ? "pdftotext" : "pandoc" }
    private var noun: String { isPDF ? "PDF" : "document" }

    /// Nil for a format without a converter.
    init?(for format: DocumentFormat) {
        let heapMb: Int = (Self.memoryBytesMax >> 20) / 8 * 7
        let pandoc =
            "pandoc +RTS -M\(heapMb)m -RTS --sandbox --quiet --standalone --mathml --wrap=none --to=html"
        switch format {
        // With "-" as its input, pdftotext would copy the whole file into memory.
        case .pdf: command = "pdftotext -bbox-layout -enc UTF-8 /proc/self/fd/0 -"
        case .docx: command = pandoc + " --from=docx"
        case .odt: command = pandoc + " --from=odt"
        case .epub: command = pandoc + " --from=epub"
        case .unsupported: return nil
        }
        isPDF = format == .pdf
        // The positions of a PDF's words take about 100 bytes each.
        outputBytesMax = format == .pdf ? Self.memoryBytesMax / 4 : 32 << 20
    }

    /// pandoc's runtime reserves a terabyte of addresses, so only the memory that it can write to is limited.
    /// The CPU limit ends a process that outlives a crashed crawl.
    var limits: mocra_converter_limits {
        mocra_converter_limits(
            address_bytes: isPDF ? 1 << 30 : UInt64.max,
            data_bytes: UInt64(Self.memoryBytesMax), output_bytes: UInt64(outputBytesMax),
            cpu_seconds: UInt64(Self.timeoutSeconds + 1))
    }

    func document(from output: [UInt8]) -> Result<ConvertedDocument, ContentError> {
        guard isPDF else { return .success(ConvertedDocument(pandocHTML: output)) }
        let document = ConvertedDocument(pdfLayout: output)
        guard document.isScanned else { return .success(document) }
        return .failure(
            error("scanned", "the PDF has no text and is probably scanned", "download it and run OCR on it"))
    }

    /// Source: pdftotext(1), where exit code 3 stands for the PDF's permissions. pandoc exits with 251 when
    /// its heap is exhausted.
    func failure(status: Int32, messages: String) -> ContentError {
        if isPDF, status == 3 || messages.contains("Incorrect password") {
            return error("encrypted", "the PDF is encrypted", "download it and open it with its password")
        }
        let isOutOfMemory = ["ut of memory", "bad_alloc", "Unable to commit"].contains {
            messages.contains($0)
        }
        if isOutOfMemory || [251, -SIGXFSZ, -SIGXCPU, -SIGKILL].contains(status) { return limited }
        let reason = messages.split(separator: "\n").last.map { HumanText.printable(String($0)) }
        return error(
            "broken", "\(name) could not read the \(noun) (\(reason ?? "status \(status)"))",
            "download it and inspect it")
    }

    func failed(_ cause: String) -> ContentError { error("failed", "\(name) \(cause)", "try again") }

    var missing: ContentError {
        ContentError(
            code: "\(name)_missing", cause: "\(noun) text needs \(name), which is not on PATH",
            remedy: isPDF ? "install poppler-utils" : "install pandoc 2.15 or later")
    }

    var limited: ContentError {
        error(
            "limit",
            "\(name) exceeded \(Self.timeoutSeconds) s, \(HumanText.bytes(Self.memoryBytesMax)) of memory or"
                + " \(HumanText.bytes(outputBytesMax)) of output",
            "download the \(noun) and run \(name) on it")
    }

    var truncated: ContentError {
        error(
            "truncated", "the \(noun) was not downloaded in full",
            "raise download_config.max_response_size, or crawl with --save")
    }

    private func error(_ kind: String, _ cause: String, _ remedy: String) -> ContentError {
        ContentError(code: "\(noun.lowercased())_\(kind)", cause: cause, remedy: remedy)
    }
}
