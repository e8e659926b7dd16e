internal import Glibc

/// Publishes to a NATS server on loopback, as a program without a client library would.
enum NATSPublisher {
    static let port: UInt16 = 4_222

    /// Returns once the server has read all messages.
    static func publish(_ messages: [String], to subject: String) throws {
        let socket = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(socket) }
        var address = NginxProcess.address(port: port)
        address.sin_addr.s_addr = INADDR_LOOPBACK.bigEndian
        let isConnected = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe connect(socket, pointer, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
        let commands = messages.map { "PUB \(subject) \($0.utf8.count)\r\n\($0)\r\n" }
        let text = "CONNECT {\"verbose\":false}\r\n" + commands.joined() + "PING\r\n"
        guard isConnected, unsafe write(socket, text, text.utf8.count) == text.utf8.count else {
            throw BenchFailure("cannot publish to nats-server: \(ChildProcess.errorText(errno))")
        }
        var (reply, buffer) = ("", [UInt8](repeating: 0, count: 4_096))
        while !reply.contains("PONG") {
            let count = unsafe read(socket, &buffer, buffer.count)
            guard count > 0 else { throw BenchFailure("nats-server closed the connection: \(reply)") }
            reply += String(decoding: buffer[..<count], as: UTF8.self)
        }
    }
}
