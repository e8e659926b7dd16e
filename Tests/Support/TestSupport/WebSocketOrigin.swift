// A real WebSocket server in Python. The request's path selects its behaviour: see websocket_origin.py.
import Foundation

/// The server process. It stops when the last reference is released.
public final class WebSocketOrigin: Sendable {
    /// The port on 127.0.0.1.
    public let port: UInt16
    private let process: RunningProcess
    private let isSecure: Bool

    /// Starts the server, and blocks until it listens.
    public init(certificate: TestCertificate? = nil) throws {
        let script = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("websocket_origin.py").path
        let paths = certificate.map { [$0.certificatePath, $0.keyPath] } ?? []
        let process = try RunningProcess("/usr/bin/python3", [script] + paths)
        let isUp = waitUntil(withinMs: 30_000) {
            !process.isRunning || process.standardOutput.hasSuffix("\n")
        }
        guard isUp, let port = UInt16(process.standardOutput.trimmingCharacters(in: .newlines)) else {
            throw TestSupportError("the WebSocket server does not start: \(process.standardError)")
        }
        self.process = process
        self.port = port
        isSecure = certificate != nil
    }

    deinit { process.terminate(graceMs: 100) }

    /// The URL that selects this behaviour.
    public func url(_ behaviour: String) -> String {
        "\(isSecure ? "https" : "http")://localhost:\(port)/\(behaviour)"
    }
}
