// The output file is a sequence of MessagePack envelopes.
import Foundation
import MocraFastPath

/// Appends a `ResponseMessage` for each response and an `ErrorMessage` for each failure.
actor ResultFile {
    private let handle: FileHandle
    private let ids = UUIDv7Generator()
    private let run: UUIDv7

    /// Creates or truncates the file.
    init(path: String) throws {
        try Data().write(to: URL(fileURLWithPath: path))
        handle = try FileHandle(forWritingTo: URL(fileURLWithPath: path))
        run = ids.next()
    }

    func append(_ outcome: Outcome) throws {
        switch outcome.result {
        case .success(let response):
            var message = ResponseMessage()
            message.url = outcome.url
            message.status = UInt16(clamping: response.status)
            message.headers = response.headers
            message.body = response.body
            message.isTruncated = response.isTruncated
            let timing = response.timing
            message.phasesUs = [
                timing.dnsUs, timing.connectUs, timing.proxyUs, timing.tlsUs, timing.firstByteUs,
                timing.totalUs,
            ].map { UInt32(clamping: $0) }
            try write(message)
        case .failure(let error):
            var message = ErrorMessage()
            message.url = outcome.url
            message.error = error.kind.rawValue
            message.blame = error.blame
            message.text = error.message
            try write(message)
        }
    }

    /// Syncs the file to disk and closes it.
    func close() throws {
        try handle.synchronize()
        try handle.close()
    }

    private func write<Message: EnvelopeMessage>(_ message: Message) throws {
        let id = ids.next()
        var envelope = Envelope(
            Message.kind, namespace: "example", module: "embed-fast-path", node: "fetch", id: id,
            created: id.milliseconds)
        envelope.run = run
        try envelope.setMessage(message, .messagePack)
        try handle.write(contentsOf: envelope.encodedMessagePack())
    }
}
