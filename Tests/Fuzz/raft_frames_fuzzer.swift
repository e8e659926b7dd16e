// sources: Cluster/MocraCluster/Raft/Wire Cluster/MocraRaft
// libFuzzer entry for Raft frames. Splitting the input does not change the result, every decoded frame
// survives a round trip, and no decoded message traps a follower. The first byte is the piece size.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    guard let first = input.first else { return 0 }
    let bytes = Array(input.dropFirst())
    let whole = read(bytes, pieceBytes: max(1, bytes.count))
    precondition(read(bytes, pieceBytes: max(1, Int(first))) == whole)
    var encoder = RaftEncoder()
    for frame in whole.frames { frame.encode(to: &encoder) }
    precondition(read(encoder.bytes, pieceBytes: 1 << 20) == Reading(frames: whole.frames))
    step(whole.frames)
    return 0
}

private struct Reading: Equatable {
    var frames: [PeerFrame] = []
    var error: RaftDecodingError?
}

private func read(_ bytes: [UInt8], pieceBytes: Int) -> Reading {
    var reader = PeerFrameReader()
    var reading = Reading()
    do throws(RaftDecodingError) {
        for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
            reader.append(bytes[start...].prefix(pieceBytes))
            while let frame = try reader.next() { reading.frames.append(frame) }
        }
    } catch {
        reading.error = error
    }
    return reading
}

private func step(_ frames: [PeerFrame]) {
    let settings = RaftSettings(heartbeatMs: 1, electionTimeoutMs: 10)
    guard var core = try? RaftCore(id: 1, settings: settings, stored: StoredState(), seed: 1, nowMs: 0) else {
        preconditionFailure("an empty state is valid")
    }
    for frame in frames {
        switch frame {
        case .message(let term, let body): core.step(Message(from: 2, to: 1, term: term, body: body))
        case .request(_, .snapshot(let chunk)):
            core.step(Message(from: 2, to: 1, term: chunk.term, body: .snapshot(chunk.metadata)))
        default: continue
        }
        while let ready = core.ready() {
            if let write = ready.write { core.didPersist(write.id) }
        }
    }
}
