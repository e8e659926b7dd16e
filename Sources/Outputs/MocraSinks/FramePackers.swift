import MocraFastPath
import Synchronization

/// Compresses frames on any thread. It keeps one compressor for each thread that has used it concurrently.
package final class FramePackers: Sendable {
    /// Unchecked: a thread removes it from `idle` before it uses it.
    private final class Packer: @unchecked Sendable {
        var packer: FramePacker?

        init(_ format: FramePacker.Format, level: Int32?) { packer = FramePacker(format, level: level) }
    }

    /// On HTML, level 1 takes 37% of the time of the default level, for 10% more bytes.
    static let fastGzip: FramePackers = FramePackers(.gzip, level: 1)
    /// For content that is compressed already.
    static let storedGzip: FramePackers = FramePackers(.gzip, level: 0)
    private static let gzip: FramePackers = FramePackers(.gzip)
    private static let zstd: FramePackers = FramePackers(.zstd)

    private let format: FramePacker.Format
    private let level: Int32?
    private let idle: Mutex<[Packer]> = Mutex([])

    private init(_ format: FramePacker.Format, level: Int32? = nil) {
        (self.format, self.level) = (format, level)
    }

    /// The compressors for items; nil without compression.
    package static func forItems(_ compression: OutputCompression) -> FramePackers? {
        switch compression {
        case .none: nil
        case .gzip: gzip
        case .zstd: zstd
        }
    }

    /// One frame. Nil if memory runs out.
    package func pack(_ content: [UInt8]) -> [UInt8]? {
        let packer = idle.withLock { $0.popLast() } ?? Packer(format, level: level)
        var frame: [UInt8] = []
        guard packer.packer?.pack(content.span, into: &frame) == true else { return nil }
        idle.withLock { $0.append(packer) }
        return frame
    }
}

/// The frames of one file, which are compressed on all cores and written in order.
///
/// Isolation: one thread at a time, which may block. Memory: two frames per core.
package struct FrameQueue: Sendable {
    package typealias Write = ([UInt8]) throws(SinkError) -> Void

    /// The uncompressed size of the frames that have not been written.
    private(set) var pendingBytes: Int = 0

    private let packers: FramePackers
    private let path: String
    private let jobs: OrderedJobs<(frame: [UInt8]?, contentBytes: Int)> = OrderedJobs()

    /// - Parameter path: What errors call the file.
    package init(_ packers: FramePackers, path: String) {
        (self.packers, self.path) = (packers, path)
    }

    var isEmpty: Bool { jobs.count == 0 }

    /// Starts a frame, and writes the earlier ones that are ready.
    package mutating func add(_ content: [UInt8], write: Write) throws(SinkError) {
        pendingBytes += content.count
        jobs.submit { [packers] in (packers.pack(content), content.count) }
        while jobs.isFull || jobs.hasFinished { try writeNext(write) }
    }

    /// Writes all frames.
    package mutating func drain(write: Write) throws(SinkError) {
        while !isEmpty { try writeNext(write) }
    }

    private mutating func writeNext(_ write: Write) throws(SinkError) {
        guard let result = jobs.waitForNext() else { return }
        pendingBytes -= result.contentBytes
        guard let frame = result.frame else {
            // The later frames must not follow a gap.
            while jobs.waitForNext() != nil {}
            throw .cannotWrite(path: path, reason: "out of memory for compression")
        }
        try write(frame)
    }
}
