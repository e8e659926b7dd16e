import Dispatch
internal import Glibc
internal import MocraCluster
import Synchronization

/// Serves the benchmark's client, with one task per request.
///
/// A frame has a code byte, a length byte, a 2-byte slot and a body of that length. A request's code is `p`
/// (put), `g` (linearizable get) or `s` (does this member lead three voters?). The response repeats the slot,
/// and its code is 1 for success.
struct RaftMemberServer: Sendable {
    /// A socket that coalesces the responses of one batch into one write.
    private final class Connection: Sendable {
        let socket: Int32
        private let state = Mutex((output: [UInt8](), openRequests: 0))

        init(_ socket: Int32) { self.socket = socket }

        deinit { close(socket) }

        func expectResponses(_ count: Int) { state.withLock { $0.openRequests += count } }

        func respond(to slot: (UInt8, UInt8), with body: ArraySlice<UInt8>?) {
            let (isFirst, isLast) = state.withLock { state in
                let isFirst = state.output.isEmpty
                state.output += [body == nil ? 0 : 1, UInt8(body?.count ?? 0), slot.0, slot.1]
                if let body { state.output += body }
                state.openRequests -= 1
                return (isFirst, state.openRequests == 0)
            }
            // Flush in a new task, which runs after the other requests that have just resumed, and so
            // includes their responses.
            if isLast { flush() } else if isFirst { Task { flush() } }
        }

        private func flush() {
            state.withLock { state in
                guard !state.output.isEmpty else { return }
                // A blocking send fails only if the client has gone.
                _ = unsafe send(socket, state.output, state.output.count, Int32(MSG_NOSIGNAL))
                state.output.removeAll(keepingCapacity: true)
            }
        }
    }

    private static let headerBytes = 4

    let node: RaftNode
    let store: RaftMemberStore

    /// Serves one connection at a time, on its own thread. Returns only by throwing.
    func serve(port: UInt16) async throws {
        let listener = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        var (address, on) = (NginxProcess.address(port: port), Int32(1))
        // Accepted sockets inherit this.
        unsafe setsockopt(listener, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
        let isBound = unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe bind(listener, pointer, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
        guard isBound, listen(listener, 16) == 0 else {
            throw BenchFailure("cannot listen on \(RaftGroup.host):\(port): \(ChildProcess.errorText(errno))")
        }
        let code: Int32 = await withCheckedContinuation { failure in
            DispatchQueue(label: "mocra-bench.raft").async {
                while case let accepted = accept(listener, nil, nil), accepted >= 0 {
                    receive(from: Connection(accepted))
                }
                failure.resume(returning: errno)
            }
        }
        throw BenchFailure("cannot accept a connection: \(ChildProcess.errorText(code))")
    }

    private func receive(from connection: Connection) {
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        var input: [UInt8] = []
        while case let count = unsafe read(connection.socket, &buffer, buffer.count), count > 0 {
            input += buffer[..<count]
            var (frames, start) = ([Range<Int>](), 0)
            while start + 1 < input.count, case let end = start + Self.headerBytes + Int(input[start + 1]),
                end <= input.count
            {
                frames.append(start..<end)
                start = end
            }
            connection.expectResponses(frames.count)
            for frame in frames {
                let (code, slot) = (
                    input[frame.lowerBound], (input[frame.lowerBound + 2], input[frame.lowerBound + 3])
                )
                let body = Array(input[frame.dropFirst(Self.headerBytes)])
                Task.immediate { connection.respond(to: slot, with: try? await perform(code, body)) }
            }
            input.removeFirst(start)
        }
    }

    private func perform(_ code: UInt8, _ body: [UInt8]) async throws(ClusterError) -> ArraySlice<UInt8>? {
        switch code {
        case UInt8(ascii: "p"):
            return try await node.propose(body)[...]
        case UInt8(ascii: "g"):
            try await node.readBarrier()
            return store.value(of: body)
        case UInt8(ascii: "s"):
            let status = node.status
            return status.role == .leader && status.members.count(where: \.isVoter) == 3 ? [] : nil
        default:
            return nil
        }
    }
}
