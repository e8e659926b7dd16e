// A TLS server that writes raw HTTP/2 frames, valid or not. The first label of the requested host selects its
// behaviour, as in `ping-flood.localhost`. The list is in http2_origin.py.
import Foundation

/// The server process. It stops when the last reference is released.
public final class HTTP2Origin: Sendable {
    /// The port on 127.0.0.1.
    public let port: UInt16
    private let process: RunningProcess

    /// Starts the server, and blocks until it listens.
    public init(certificate: TestCertificate) throws {
        let script = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
            .appendingPathComponent("http2_origin.py").path
        let process = try RunningProcess(
            "/usr/bin/python3", [script, certificate.certificatePath, certificate.keyPath])
        let isUp = waitUntil(withinMs: 30_000) {
            !process.isRunning || process.standardOutput.hasSuffix("\n")
        }
        guard isUp, let port = UInt16(process.standardOutput.trimmingCharacters(in: .newlines)) else {
            throw TestSupportError("the HTTP/2 origin does not start: \(process.standardError)")
        }
        self.process = process
        self.port = port
    }

    deinit { process.terminate(graceMs: 100) }

    /// The URL that selects this behaviour.
    public func url(_ behaviour: String) -> String { "https://\(behaviour).localhost:\(port)/" }
}
