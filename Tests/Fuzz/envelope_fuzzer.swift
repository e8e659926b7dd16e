// sources: Messaging/MocraMessaging/MessagePack MocraFastPath/Envelope
// sources: Messaging/MocraMessaging/Queue/Guarded.swift Messaging/MocraMessaging/Backpressure/Blame.swift
// sources: Client/MocraHTTP/URL/Hexadecimal.swift Parsing/MocraJSON
// name: MocraJSON
// folder: Parsing/CMocraJSON
// modules: CDeflate COpenSSL CZlib CZstd
// libraries: crypto deflate z zstd
// libFuzzer entry for envelopes and messages. Every decoded value survives a round trip in both codecs, and
// `EnvelopeRoute` agrees with the fully decoded envelope.

/// A stand-in for the declaration in MocraHTTP/Fetch, which would pull in the URL parser.
public struct HeaderField: Sendable, Hashable {
    public var name: String
    public var value: String

    public init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }
}

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    // Errors are acceptable. Only successfully decoded values are checked.
    if let envelope = try? Envelope(input.span) {
        check(envelope)
        if EnvelopeCodec(of: input.span) == .messagePack { checkRoute(input, envelope) }
    }
    if let route = try? EnvelopeRoute(input.span) { precondition(route.node.count <= size) }
    check(try? TaskMessage(input.span))
    check(try? RequestMessage(input.span))
    check(try? ResponseMessage(input.span))
    check(try? ParseMessage(input.span))
    check(try? ErrorMessage(input.span))
    check(try? DeadLetterMessage(input.span))
    return 0
}

private func check(_ envelope: Envelope) {
    for codec in EnvelopeCodec.allCases {
        let bytes = envelope.encoded(codec)
        precondition(EnvelopeCodec(of: bytes.span) == codec)
        precondition(try! Envelope(bytes.span) == envelope)
        if codec == .messagePack { checkRoute(bytes, envelope) }
    }
    _ = try? envelope.payloadContent(limits: EnvelopeLimits(payloadBytesMax: 1 << 20))
}

private func checkRoute(_ bytes: [UInt8], _ envelope: Envelope) {
    let route = try! EnvelopeRoute(bytes.span)
    precondition(route.kind == envelope.kind && route.priority == envelope.priority)
    precondition(route.node.count == envelope.node.utf8.count && route.notBefore == envelope.notBefore)
}

private func check<Message: EnvelopeMessage>(_ message: Message?) {
    guard let message else { return }
    for codec in EnvelopeCodec.allCases {
        let bytes = message.encoded(codec)
        precondition(try! Message(bytes.span) == message)
    }
}

extension LinkedLibraries {
    /// The real ones are in the folder IO, which needs the C core.
    static var dnsVersion: String { "" }
    static var http2Version: String { "" }
}
