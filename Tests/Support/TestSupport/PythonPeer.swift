/// A Python script that reads and writes binary values, each as a line of hexadecimal digits.
public struct PythonPeer: Sendable {
    /// Random trees from Python's MessagePack libraries.
    public static let messagePack = PythonPeer("Tests/Messaging/MocraMessagingTests/support/msgpack_peer.py")

    private let script: String

    /// `script` is relative to the package's root.
    public init(_ script: String) {
        self.script = TestData.packageRoot + "/" + script
    }

    /// Runs the script on `values` and returns those that it prints. Throws if the script fails.
    public func exchange(_ arguments: [String], _ values: [[UInt8]] = []) async throws -> [[UInt8]] {
        let python = TestData.packageRoot + "/.build/python/bin/python3"
        let input = values.map { Self.hexadecimal($0) + "\n" }.joined()
        let result = try await run(python, [script] + arguments, input: .text(input))
        guard result.ending == .exited(0) else { throw TestSupportError(result.standardError) }
        return result.standardOutput.split(separator: "\n").map(Self.bytes)
    }

    private static func bytes(_ line: Substring) -> [UInt8] {
        // A hex digit's value is its low four bits, plus 9 for the letters a to f.
        let digits = line.utf8.map { $0 & 0xf + ($0 >> 6) * 9 }
        return stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
    }

    private static func hexadecimal(_ bytes: [UInt8]) -> String {
        let digits = Array("0123456789abcdef".utf8)
        return String(
            decoding: bytes.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 0xf)]] }, as: UTF8.self)
    }
}
