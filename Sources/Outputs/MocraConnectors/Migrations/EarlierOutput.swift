import Glibc
import MocraConfiguration

/// Version 0.1.0 wrote JSON Lines to a file with any unknown extension, and its crawls must still resume.
enum EarlierOutput {
    /// The sink that continues such a file. Nil for any other file, and for a new crawl.
    static func sink(path: String, rotateBytes: Int?, _ context: SinkContext) throws -> (any Sink)? {
        guard context.isResuming, holdsJSON(rotateBytes == nil ? path : NumberedFiles(path).path(1)) else {
            return nil
        }
        return try JSONLinesSink(
            path: path, appending: true, capacity: context.capacity, rotateBytes: rotateBytes)
    }

    private static func holdsJSON(_ path: String) -> Bool {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var first: UInt8 = 0
        return unsafe read(descriptor, &first, 1) == 1 && first == UInt8(ascii: "{")
    }
}
