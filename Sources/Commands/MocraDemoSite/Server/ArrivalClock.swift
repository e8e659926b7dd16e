// Timestamps requests by their arrival in the kernel. The reading thread may run late, which would distort
// the politeness delays that the log shows.
import Glibc
import NIOCore
import Synchronization

/// One connection's receive allocator, which also records when each read's bytes arrived.
///
/// NIO asks for a buffer size just before each read. That is when this peeks at the kernel's timestamp of the
/// first queued byte, which a plain read does not return.
///
/// Isolation: NIO calls it on the connection's event loop only, while the socket is open.
/// Source: socket(7) on SO_TIMESTAMPNS, recvmsg(2) on MSG_PEEK.
final class ArrivalClock: RecvByteBufferAllocator {
    private static let bufferBytes = 4_096
    /// SO_TIMESTAMPNS, and the control message of the same name. Its times are of the machine's word size.
    private static let option: CInt = 35
    /// Two clock readings this close count as simultaneous. Units: nanoseconds.
    private static let gapEnough: UInt64 = 20_000
    /// An older timestamp means that the wall clock was changed.
    private static let ageMax: UInt64 = 3_600_000_000_000

    private let socket: NIOBSDSocket.Handle
    /// Nanoseconds of NIO's clock.
    private let last: Atomic<UInt64>

    init(_ socket: NIOBSDSocket.Handle) {
        self.socket = socket
        last = Atomic(NIODeadline.now().uptimeNanoseconds)
    }

    /// Enables kernel timestamps on a listener's connections, including data that arrives before accept.
    ///
    /// If that fails, the log has the times at which requests were read.
    static func stampArrivals(_ listener: CInt) {
        var on: CInt = 1
        _ = unsafe setsockopt(listener, SOL_SOCKET, option, &on, socklen_t(MemoryLayout<CInt>.size))
    }

    /// When the first of the bytes that were read last had arrived.
    var arrivedAt: NIODeadline {
        .uptimeNanoseconds(last.load(ordering: .relaxed))
    }

    func buffer(allocator: ByteBufferAllocator) -> ByteBuffer {
        allocator.buffer(capacity: Self.bufferBytes)
    }

    func nextBufferSize() -> Int? {
        note()
        return Self.bufferBytes
    }

    func record(actualReadBytes: Int) -> Bool {
        false
    }

    private func note() {
        let stamp = firstStamp()
        let (now, wall) = Self.bothClocks()
        guard let stamp else { return last.store(now, ordering: .relaxed) }
        // The timestamp's age is the same on both clocks.
        let age = wall.subtractingReportingOverflow(stamp)
        let isSound = !age.overflow && age.partialValue < min(Self.ageMax, now)
        last.store(isSound ? now - age.partialValue : now, ordering: .relaxed)
    }

    /// Reads NIO's clock and the wall clock at the same moment.
    ///
    /// Preemption between the two readings would make an arrival seem earlier, so it takes the closest of
    /// several pairs.
    private static func bothClocks() -> (now: UInt64, wall: UInt64) {
        var best: (now: UInt64, wall: UInt64) = (0, 0)
        var gapMin = UInt64.max
        for _ in 0..<16 where gapMin > gapEnough {
            var wall = timespec()
            let before = NIODeadline.now().uptimeNanoseconds
            _ = unsafe clock_gettime(CLOCK_REALTIME, &wall)
            let gap = NIODeadline.now().uptimeNanoseconds - before
            if gap < gapMin { (gapMin, best) = (gap, (before, nanoseconds(wall))) }
        }
        return best
    }

    /// The arrival time of the first unread byte, in ns since 1970. Nil if there is no byte or timestamp.
    private func firstStamp() -> UInt64? {
        var byte: UInt8 = 0
        // The head of a control message (length, level, type) and a timespec: 16 bytes each.
        var control = (cmsghdr(), timespec())
        return unsafe withUnsafeMutablePointer(to: &byte) { byte in
            var part = unsafe iovec(iov_base: byte, iov_len: 1)
            return unsafe withUnsafeMutablePointer(to: &part) { part in
                unsafe withUnsafeMutablePointer(to: &control) { control in
                    var message = unsafe msghdr()
                    unsafe message.msg_iov = unsafe part
                    unsafe message.msg_iovlen = 1
                    unsafe message.msg_control = UnsafeMutableRawPointer(control)
                    unsafe message.msg_controllen = MemoryLayout<(cmsghdr, timespec)>.size
                    let count = unsafe recvmsg(socket, &message, CInt(MSG_PEEK | MSG_DONTWAIT))
                    guard count > 0, unsafe message.msg_controllen >= MemoryLayout<cmsghdr>.size,
                        unsafe control.pointee.0.cmsg_level == SOL_SOCKET,
                        unsafe control.pointee.0.cmsg_type == Self.option
                    else { return nil }
                    return unsafe Self.nanoseconds(control.pointee.1)
                }
            }
        }
    }

    private static func nanoseconds(_ time: timespec) -> UInt64 {
        UInt64(max(0, time.tv_sec)) * 1_000_000_000 + UInt64(max(0, time.tv_nsec))
    }
}
