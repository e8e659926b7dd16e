// sources: Workers/MocraWorkers/Wire Messaging/MocraMessaging/MessagePack
// libFuzzer entry for a worker's frames. Splitting the input does not change the result, and every frame
// survives a round trip. The first byte is the piece size.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    guard let first = input.first else { return 0 }
    let bytes = Array(input.dropFirst())
    let whole = read(bytes, pieceBytes: max(1, bytes.count))
    precondition(read(bytes, pieceBytes: max(1, Int(first))) == whole)
    let again = read(Array(whole.frames.joined()), pieceBytes: 1 << 20)
    precondition(again == Reading(frames: whole.frames, messages: whole.messages))
    return 0
}

private struct Reading: Equatable {
    /// Encoded again, because a NaN is not equal to itself.
    var frames: [[UInt8]] = []
    var messages: [WorkerMessage?] = []
    var error: ProtocolError?
}

private func read(_ bytes: [UInt8], pieceBytes: Int) -> Reading {
    var reader = FrameReader()
    var reading = Reading()
    do throws(ProtocolError) {
        for start in stride(from: 0, to: bytes.count, by: pieceBytes) {
            reader.append(bytes[start...].prefix(pieceBytes))
            while let value = try reader.next() {
                reading.frames.append(Frame.encoded(value))
                reading.messages.append(try? WorkerMessage(value))
            }
        }
    } catch {
        reading.error = error
    }
    return reading
}
