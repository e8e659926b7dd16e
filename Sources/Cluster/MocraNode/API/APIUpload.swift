import HTTPTypes
import HummingbirdCore
import MocraFastPath
import NIOCore

/// Reads a request's body at most once, within limits on its size and time.
struct APIUpload {
    /// Units: bytes.
    static let bytesMax = 1 << 20
    private static let arrivalS = 10

    /// How much of the body is unread.
    private enum Rest {
        case none, all
        /// Reading was abandoned partway.
        case part
    }

    private let request: HummingbirdCore.Request
    private var rest: Rest

    init(_ request: HummingbirdCore.Request) {
        self.request = request
        let isEmpty =
            request.headers[.transferEncoding] == nil
            && Int(request.headers[.contentLength] ?? "0") == 0
        rest = isEmpty ? .none : .all
    }

    /// Whether the connection must close after the response, because unread bytes precede the next request.
    var endsConnection: Bool { rest != .none }

    /// The whole body.
    ///
    /// Errors: `APIError` 408, 413 and 415; what the connection throws.
    @concurrent mutating func read(_ writer: borrowing ResponseWriter) async throws -> [UInt8] {
        guard rest == .all else { return [] }
        let tooLarge = APIError(413, "body_size", "the body is over \(Self.bytesMax) bytes")
        if let length = request.headers[.contentLength].flatMap({ Int($0) }), length > Self.bytesMax {
            throw tooLarge
        }
        let type = request.headers[.contentType]?.lowercased() ?? ""
        guard type.split(separator: ";").first?.trimmingPrefix(" ") == "application/json" else {
            throw APIError(
                415, "content_type",
                "unsupported Content-Type: \(type.isEmpty ? "none" : String(type.prefix(100)))",
                hint: "send Content-Type: application/json")
        }
        if request.headers[.expect]?.lowercased() == "100-continue" {
            try await writer.writeInformationalHead(HTTPResponse(status: .continue))
        }
        rest = .part
        guard let bytes = try await collect(withinS: Self.arrivalS) else {
            throw APIError(408, "body_late", "the body did not arrive within \(Self.arrivalS) s")
        }
        guard bytes.count <= Self.bytesMax else { throw tooLarge }
        rest = .none
        return bytes
    }

    /// Drains an unread body, within limits. A client that is cut off while sending may miss the response.
    func discard() async {
        guard rest == .all else { return }
        // The connection is about to close, so errors do not matter.
        _ = try? await collect(withinS: 1)
    }

    /// Returns more than `bytesMax` bytes if the body is too large. It reads up to twice that limit.
    @concurrent private static func collect(_ body: RequestBody) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        var count = 0
        for try await piece in body {
            count += piece.readableBytes
            if bytes.count <= bytesMax { bytes += piece.readableBytesView }
            if count > 2 * bytesMax { break }
        }
        return bytes
    }

    /// Returns nil on a timeout.
    private func collect(withinS seconds: Int) async throws -> [UInt8]? {
        let reading = Task(executorPreference: APIThread.shared) { [request] in
            try await Self.collect(request.body)
        }
        let limit = APIThread.shared.loop.scheduleTask(in: .seconds(Int64(seconds))) { reading.cancel() }
        defer { limit.cancel() }
        let result = await withTaskCancellationHandler {
            await reading.result
        } onCancel: {
            reading.cancel()
        }
        try Task.checkCancellation()
        return reading.isCancelled ? nil : try result.get()
    }
}
