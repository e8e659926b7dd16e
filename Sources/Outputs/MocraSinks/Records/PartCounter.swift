import Glibc
import MocraFastPath

/// Stores the number of an output's last finished part, for runs that share the output but no store.
struct PartCounter: Sendable {
    private let path: String
    private(set) var last: Int = 0

    init(of output: String, in directory: String) throws(SinkError) {
        let name = Array(output.utf8)
        path = directory + "/last-part-" + String(URLFingerprint(name.span).low, radix: 16)
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            bytes = try SmallFile.read(path)
        } catch {
            if error.code == ENOENT { return }
            throw .cannotOpen(path: path, reason: error.reason)
        }
        guard let number = UInt32(String(decoding: bytes, as: UTF8.self)) else {
            throw .cannotOpen(path: path, reason: "it holds no part number: restore or delete it")
        }
        last = Int(number)
    }

    mutating func raise(to number: Int) throws(SinkError) {
        guard number > last else { return }
        do throws(FileDescriptor.Failure) {
            try DurableFile.replace(path, Array(String(number).utf8))
        } catch {
            throw JSONLinesFile.error(error.code, path: path)
        }
        last = number
    }
}
