// Starts a server program on free ports, and waits until each accepts connections.
import Foundation

/// Starts a program on free ports, and blocks until every port accepts connections.
///
/// `start` gets one port for each address. A failed start is retried with new ports, since another process
/// may have taken one. Errors: after three attempts, with the program's output in the message.
func startServer(
    _ name: String, addresses: [String], start: ([UInt16]) throws -> RunningProcess
) throws -> (process: RunningProcess, ports: [UInt16]) {
    var attempt = 0
    while true {
        attempt += 1
        let ports = try addresses.map { try FreePort.next(address: $0) }
        let process = try start(ports)
        let isUp = try waitUntil(withinMs: 30_000) {
            guard process.isRunning else { return true }
            return try zip(addresses, ports).allSatisfy { try answers(address: $0, port: $1) }
        }
        if isUp, process.isRunning { return (process, ports) }
        if attempt == 3 {
            throw TestSupportError(
                "\(name) does not answer:\n\(process.standardError)\n\(process.standardOutput)")
        }
    }
}

/// Throws if the program is missing, with instructions for installing it.
func requireProgram(_ path: String) throws {
    guard FileManager.default.isExecutableFile(atPath: path) else {
        throw TestSupportError("\(path) is missing: run scripts/bootstrap --test")
    }
}
