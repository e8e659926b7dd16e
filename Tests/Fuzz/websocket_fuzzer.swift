// sources: MocraFastPath/WebSocket/WebSocketFrames.swift
// libFuzzer entry for WebSocket frames. Splitting the input does not change the result, and no message
// exceeds the size limit. The first byte is the piece size.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    guard let first = input.first else { return 0 }
    let frames = Array(input.dropFirst())
    let whole = read([frames])
    let step = max(1, Int(first))
    let pieces = stride(from: 0, to: frames.count, by: step).map {
        Array(frames[$0..<min($0 + step, frames.count)])
    }
    precondition(read(pieces) == whole)
    return 0
}

private struct Reading: Equatable {
    var events: [WebSocketEvent] = []
    var fault: WebSocketFault?
}

private func read(_ pieces: [[UInt8]]) -> Reading {
    var reader = WebSocketReader(messageBytesMax: 200)
    var reading = Reading()
    for piece in pieces where reading.fault == nil {
        reader.feed(piece.span.bytes)
        do throws(WebSocketFault) {
            while let event = try reader.next() { reading.events.append(event) }
        } catch {
            reading.fault = error
        }
    }
    for event in reading.events {
        if case .message(.binary(let bytes)) = event { precondition(bytes.count <= 200) }
        if case .message(.text(let text)) = event { precondition(text.utf8.count <= 200) }
    }
    return reading
}
