internal import Glibc

extension BroadOrigin {
    /// Counts the requests for pages while the origin logs them.
    final class Progress {
        private static let stallLimit: Duration = .seconds(60)

        private let descriptor: Int32
        private var buffer: [UInt8] = Array(repeating: 0, count: 1 << 16)
        private var count: Int = 0
        /// Whether the current line has a negative page number, which stands for robots.txt.
        private var isOtherRequest: Bool = false
        private var grewAt: ContinuousClock.Instant = .now

        init(in folder: String) throws {
            descriptor = unsafe open(folder + "/requests", O_RDONLY | O_CLOEXEC)
            guard descriptor >= 0 else { throw BenchFailure("cannot open the origin's log in \(folder)") }
        }

        deinit { close(descriptor) }

        /// Throws if the crawl has stalled.
        func hasReached(pages: Int) throws -> Bool {
            let before = count
            while case let length = unsafe read(descriptor, &buffer, buffer.count), length > 0 {
                for byte in buffer[..<length] {
                    if byte == UInt8(ascii: "-") { isOtherRequest = true }
                    if byte == UInt8(ascii: "\n"), !exchange(&isOtherRequest, with: false) { count += 1 }
                }
            }
            if count > before { grewAt = .now }
            guard grewAt.duration(to: .now) < Self.stallLimit else {
                throw BenchFailure("the crawl stalled after \(count) of \(pages) pages")
            }
            return count >= pages
        }
    }
}
