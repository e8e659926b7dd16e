// The openssl command as a TLS server, for versions, tickets, client certificates and alerts that nginx does
// not offer.
import Foundation

/// `openssl s_server -www`, which responds to one request with a page and closes the connection. It stops
/// when the last reference is released.
public final class OpenSSLServer: Sendable {
    /// The port on 127.0.0.1.
    public let port: UInt16
    private let process: RunningProcess

    /// The URL of the page.
    public var url: String { "https://127.0.0.1:\(port)/" }

    /// Starts the server, and blocks until it accepts connections.
    public init(_ certificate: TestCertificate, _ options: [String] = [], port wanted: UInt16? = nil) throws {
        var attempt = 0
        while true {
            attempt += 1
            let port = try wanted ?? FreePort.next()
            let process = try RunningProcess(
                "/usr/bin/openssl",
                [
                    "s_server", "-accept", "127.0.0.1:\(port)", "-www", "-cert", certificate.certificatePath,
                    "-cert_chain", certificate.certificatePath, "-key", certificate.keyPath,
                ] + options)
            let isUp = waitUntil(withinMs: 20_000) {
                !process.isRunning || process.standardOutput.contains("ACCEPT")
            }
            if isUp, process.isRunning {
                self.port = port
                self.process = process
                return
            }
            if attempt == 3 {
                throw TestSupportError("openssl s_server does not answer:\n\(process.standardError)")
            }
        }
    }

    deinit { process.kill(SIGKILL) }

    /// Stops the server, and blocks until it has exited.
    public func stop() { process.terminate() }
}
