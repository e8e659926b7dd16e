// The log of served requests: bounded in memory, and optionally also written to a file.
import Glibc
import Synchronization

/// One request as the server saw it.
///
/// Units: `nanoseconds` since the server started, on the monotonic clock, when the last piece of its head
/// reached the kernel.
package struct DemoRequest: Sendable, Equatable {
    package var nanoseconds: UInt64
    package var method: String
    package var host: String
    package var port: Int
    /// With the query, as received.
    package var path: String
    /// The response's status, or 0 if the response was not HTTP.
    package var status: Int
    /// The attempt number for this URL, from 1. Always 1 if the response does not depend on it.
    package var attempt: Int
    package var userAgent: String

    package init(
        nanoseconds: UInt64, method: String, host: String, port: Int, path: String, status: Int, attempt: Int,
        userAgent: String
    ) {
        self.nanoseconds = nanoseconds
        self.method = method
        self.host = host
        self.port = port
        self.path = path
        self.status = status
        self.attempt = attempt
        self.userAgent = userAgent
    }

    /// A JSON object in one line.
    func json() -> String {
        "{\"t_ns\":\(nanoseconds),\"method\":\(JSONText.quoted(method)),\"host\":\(JSONText.quoted(host)),"
            + "\"port\":\(port),\"path\":\(JSONText.quoted(path)),\"status\":\(status),"
            + "\"attempt\":\(attempt),"
            + "\"user_agent\":\(JSONText.quoted(userAgent))}"
    }
}

enum JSONText {
    /// Quotes a JSON string (RFC 8259 section 7). Request text may hold any character, but is valid Unicode.
    static func quoted(_ text: String) -> String {
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"": result += "\\\""
            case "\\": result += "\\\\"
            case "\u{0}"..."\u{1F}":
                let digits = String(scalar.value, radix: 16)
                result += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}

/// Isolation: safe from every thread; one lock guards all of it.
package final class RequestLog: Sendable {
    package static let requestsMax = 1_000_000
    private static let fileBufferBytes = 32_768

    private struct State {
        var requests: [DemoRequest] = []
        var dropped = 0
        var fileBuffer: [UInt8] = []
        /// -1 without a file, and after the first failed write.
        var descriptor: CInt
        var fileError: String?
    }

    private let capacity: Int
    private let state: Mutex<State>

    package init(path: String?, capacity: Int = RequestLog.requestsMax) throws(DemoSiteError) {
        self.capacity = capacity
        var descriptor: CInt = -1
        if let path {
            descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o644)
            guard descriptor >= 0 else {
                throw .logFile(path: path, reason: LoopbackListener.errorText(errno))
            }
        }
        state = Mutex(State(descriptor: descriptor))
    }

    package func append(_ request: DemoRequest) {
        state.withLock { state in
            if state.requests.count < capacity {
                state.requests.append(request)
            } else {
                state.dropped += 1
            }
            guard state.descriptor >= 0 else { return }
            state.fileBuffer += (request.json() + "\n").utf8
            if state.fileBuffer.count >= Self.fileBufferBytes { Self.flush(&state) }
        }
    }

    /// The requests in memory, and the number that came after the log was full.
    package func snapshot() -> (requests: [DemoRequest], dropped: Int) {
        state.withLock { ($0.requests, $0.dropped) }
    }

    func clear() {
        state.withLock {
            $0.requests = []
            $0.dropped = 0
        }
    }

    /// `{"dropped": 0, "requests": […]}`, and `log_file_error` when the file could not be written.
    package func json() -> [UInt8] {
        let (requests, dropped, fileError) = state.withLock { state in
            Self.flush(&state)
            return (state.requests, state.dropped, state.fileError)
        }
        var bytes = Array("{\"dropped\":\(dropped),".utf8)
        if let fileError { bytes += "\"log_file_error\":\(JSONText.quoted(fileError)),".utf8 }
        bytes += "\"requests\":[".utf8
        for (place, request) in requests.enumerated() {
            bytes += (place == 0 ? "\n" : ",\n").utf8
            bytes += request.json().utf8
        }
        bytes += "\n]}\n".utf8
        return bytes
    }

    /// Writes what is buffered and closes the file. Further requests are kept in memory only.
    package func close() {
        state.withLock { state in
            Self.flush(&state)
            guard state.descriptor >= 0 else { return }
            if Glibc.close(state.descriptor) != 0 { state.fileError = LoopbackListener.errorText(errno) }
            state.descriptor = -1
        }
    }

    /// Writes the buffer to the file. If that fails, the site keeps serving and reports the error in the
    /// in-memory log.
    private static func flush(_ state: inout State) {
        guard state.descriptor >= 0, !state.fileBuffer.isEmpty else { return }
        var start = 0
        while start < state.fileBuffer.count {
            let written = unsafe state.fileBuffer[start...].withUnsafeBytes { buffer in
                unsafe write(state.descriptor, buffer.baseAddress, buffer.count)
            }
            if written < 0 && errno == EINTR { continue }
            if written <= 0 {
                state.fileError = LoopbackListener.errorText(errno)
                _ = Glibc.close(state.descriptor)
                state.descriptor = -1
                break
            }
            start += written
        }
        state.fileBuffer.removeAll(keepingCapacity: true)
    }
}
