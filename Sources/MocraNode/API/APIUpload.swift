// The body of a request on its way in: how long it may take, how large it may be, and what becomes of one
// that nobody reads. Must not know what is in it.

import HTTPTypes
import HummingbirdCore
import MocraFastPath
import NIOCore

/// Reads a body once at most.
struct APIUpload {
    /// Units: bytes.
    static let bytesMax = 1 << 20
    private static let arrivalS = 10

    /// What is still to come of it.
    private enum Rest {
        case none, all
        /// Somewhere in it reading was given up.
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

    /// Whether the connection has to end after the answer: where the next request begins is not known.
    var endsConnection: Bool { rest != .none }

    /// The whole body.
    ///
    /// Errors: `APIFault` 408, 413 and 415; what the connection throws.
    @concurrent mutating func read(_ writer: borrowing ResponseWriter) async throws -> [UInt8] {
        guard rest == .all else { return [] }
        let tooLarge = APIFault(413, "body_size", "the body is over \(Self.bytesMax) bytes")
        if let length = request.headers[.contentLength].flatMap({ Int($0) }), length > Self.bytesMax {
            throw tooLarge
        }
        let type = request.headers[.contentType]?.lowercased() ?? ""
        guard type.split(separator: ";").first?.trimmingPrefix(" ") == "application/json" else {
            throw APIFault(
                415, "content_type",
                "unsupported Content-Type: \(type.isEmpty ? "none" : String(type.prefix(100)))",
                hint: "send Content-Type: application/json")
        }
        if request.headers[.expect]?.lowercased() == "100-continue" {
            try await writer.writeInformationalHead(HTTPResponse(status: .continue))
        }
        rest = .part
        guard
            let bytes = try await Self.within(
                seconds: Self.arrivalS,
                { [request] in
                    try await Self.collect(request.body)
                })
        else {
            throw APIFault(408, "body_late", "the body did not arrive within \(Self.arrivalS) s")
        }
        guard bytes.count <= Self.bytesMax else { throw tooLarge }
        rest = .none
        return bytes
    }

    /// Takes what nobody read, up to a limit: whoever is cut off while sending may never see the answer.
    func discard() async {
        guard rest == .all else { return }
        // A connection that breaks here is to end anyway.
        _ = try? await Self.within(seconds: 1) { [request] in try await Self.collect(request.body) }
    }

    /// More than `bytesMax` bytes mean that it is longer; of its rest, as much again is taken.
    private static func collect(_ body: RequestBody) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        var count = 0
        for try await piece in body {
            count += piece.readableBytes
            if bytes.count <= bytesMax { bytes += piece.readableBytesView }
            if count > 2 * bytesMax { break }
        }
        return bytes
    }

    /// Nil: the time was over.
    private static func within<Value: Sendable>(
        seconds: Int, _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value? {
        try await withThrowingTaskGroup(of: Value?.self) { group in
            group.addTask { try await body() }
            group.addTask {
                try await Task.sleep(for: .seconds(seconds))
                return nil
            }
            defer { group.cancelAll() }
            return try await group.next() ?? nil
        }
    }
}
