// Generates random envelopes and messages, in which each optional field may be absent.

import MocraFastPath
import TestSupport

/// Returns the bytes that `write` produces.
func encoded(_ write: (inout MessagePackWriter) -> Void) -> [UInt8] {
    var none: [UInt8] = []
    var measure = MessagePackWriter(none.mutableSpan)
    write(&measure)
    var buffer = [UInt8](repeating: 0, count: measure.count)
    var writer = MessagePackWriter(buffer.mutableSpan)
    write(&writer)
    precondition(writer.count == buffer.count, "the second time it was another length")
    return buffer
}

func copied(_ bytes: Span<UInt8>) -> [UInt8] {
    unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) }
}

/// A length that needs at most 16 bits. The MessagePack tests cover longer ones.
private func someLength(_ random: inout SeededRandom) -> Int {
    switch Int.random(in: 0..<40, using: &random) {
    case 0: [255, 256, 257].randomElement(using: &random)!
    case 1..<4: [15, 16, 17, 31, 32, 33].randomElement(using: &random)!
    default: Int.random(in: 0..<12, using: &random)
    }
}

func someText(_ random: inout SeededRandom) -> String {
    let alphabet = ["a", "Z", "\"", "\\", "\n", "\u{1f}", "é", "漢", "🍺", "\u{10ffff}", "\u{0}"]
    return (0..<someLength(&random)).map { _ in alphabet.randomElement(using: &random)! }.joined()
}

func someBytes(_ random: inout SeededRandom) -> [UInt8] {
    (0..<someLength(&random)).map { _ in UInt8.random(in: 0...255, using: &random) }
}

func randomID(_ random: inout SeededRandom) -> UUIDv7 {
    UUIDv7(high: random.next(), low: random.next())
}

/// Zero half of the time. Otherwise, every bit width is equally likely.
func randomNumber<Value: FixedWidthInteger & UnsignedInteger>(
    _ random: inout SeededRandom, as type: Value.Type = Value.self
) -> Value {
    guard Bool.random(using: &random) else { return 0 }
    return Value(truncatingIfNeeded: random.next())
        >> Value.random(in: 0..<Value(Value.bitWidth), using: &random)
}

func randomMaybe<Value>(
    _ random: inout SeededRandom, _ make: (inout SeededRandom) -> Value
) -> Value? {
    Bool.random(using: &random) ? make(&random) : nil
}

func randomHash(_ random: inout SeededRandom) -> ContentHash {
    ContentHash(stored: (0..<32).map { _ in UInt8.random(in: 0...255, using: &random) })!
}

func randomPayload(_ random: inout SeededRandom) -> EnvelopePayload {
    switch Int.random(in: 0..<6, using: &random) {
    case 0: .inline([])
    case 1: .inline(Array("{\"a\":[1,{\"b\":null}],\"ü\":\"\\u00e9\"}".utf8))
    case 2: .zstd(someBytes(&random), byteCount: Int(randomNumber(&random, as: UInt32.self)))
    case 3: .blob(randomHash(&random), byteCount: Int(randomNumber(&random, as: UInt32.self)))
    default: .inline(someBytes(&random))
    }
}

func randomTrace(_ random: inout SeededRandom) -> TraceContext? {
    let state = randomMaybe(&random, someText) ?? ""
    return TraceContext(
        traceHigh: random.next(), traceLow: random.next(), span: random.next() | 1,
        flags: UInt8.random(in: 0...255, using: &random), state: state)
}

func randomEnvelope(_ random: inout SeededRandom) -> Envelope {
    var envelope = Envelope(
        EnvelopeKind.allCases.randomElement(using: &random)!, namespace: someText(&random),
        module: someText(&random), node: someText(&random), id: randomID(&random),
        created: randomNumber(&random), payload: randomPayload(&random))
    envelope.priority = Int16(truncatingIfNeeded: randomNumber(&random, as: UInt16.self))
    envelope.notBefore = randomNumber(&random)
    envelope.account = randomMaybe(&random, someText) ?? ""
    envelope.platform = randomMaybe(&random, someText) ?? ""
    envelope.run = randomMaybe(&random, randomID)
    envelope.moduleVersion = randomNumber(&random)
    envelope.profileVersion = randomNumber(&random)
    envelope.configurationVersion = randomNumber(&random)
    envelope.attempt = randomNumber(&random)
    envelope.trace = randomMaybe(&random, randomTrace) ?? nil
    return envelope
}

func randomFields(_ random: inout SeededRandom) -> [HeaderField] {
    (0..<Int.random(in: 0..<4, using: &random)).map { _ in
        HeaderField(someText(&random), someText(&random))
    }
}

func someTexts(_ random: inout SeededRandom) -> [String] {
    (0..<Int.random(in: 0..<4, using: &random)).map { _ in someText(&random) }
}

extension TaskMessage {
    static func random(_ random: inout SeededRandom) -> TaskMessage {
        var message = TaskMessage()
        message.input = someBytes(&random)
        message.cause = someText(&random)
        message.idempotencyKey = someText(&random)
        message.seeds = (0..<Int.random(in: 0...3, using: &random)).map { _ in someText(&random) }
        return message
    }
}

extension RequestMessage {
    static func random(_ random: inout SeededRandom) -> RequestMessage {
        var message = RequestMessage()
        message.url = "https://example.com/" + someText(&random)
        message.method = ["GET", "POST"].randomElement(using: &random)!
        message.headers = randomFields(&random)
        message.body = someBytes(&random)
        message.meta = someBytes(&random)
        message.depth = randomNumber(&random)
        message.timeoutMs = randomNumber(&random)
        message.attemptsMax = randomNumber(&random)
        message.dontFilter = Bool.random(using: &random)
        message.limitKeys = someTexts(&random)
        message.downloader = someText(&random)
        message.session = someText(&random)
        message.idempotencyKey = someText(&random)
        message.redirects = someTexts(&random)
        message.parent = randomMaybe(&random, randomID)
        return message
    }
}

extension ResponseMessage {
    static func random(_ random: inout SeededRandom) -> ResponseMessage {
        var message = ResponseMessage()
        message.request = randomMaybe(&random, randomID)
        message.url = "https://example.com/" + someText(&random)
        message.status = UInt16.random(in: 100...999, using: &random)
        message.headers = randomFields(&random)
        message.body = someBytes(&random)
        message.redirects = someTexts(&random)
        message.isTruncated = Bool.random(using: &random)
        message.isFromCache = Bool.random(using: &random)
        message.phasesUs = (0..<Int.random(in: 0..<6, using: &random)).map { _ in randomNumber(&random) }
        message.meta = someBytes(&random)
        message.depth = randomNumber(&random)
        return message
    }
}

extension ParseMessage {
    static func random(_ random: inout SeededRandom) -> ParseMessage {
        var message = ParseMessage()
        message.input = someBytes(&random)
        message.from = someText(&random)
        message.parent = randomMaybe(&random, randomID)
        message.ordinal = randomNumber(&random)
        return message
    }
}

extension ErrorMessage {
    static func random(_ random: inout SeededRandom) -> ErrorMessage {
        var message = ErrorMessage()
        message.failed = randomMaybe(&random, randomID)
        message.error = "timeout_connect"
        message.blame = Blame.allCases.randomElement(using: &random)
        message.text = someText(&random)
        message.url = someText(&random)
        message.status = randomNumber(&random)
        message.envelope = someBytes(&random)
        return message
    }
}

extension DeadLetterMessage {
    static func random(_ random: inout SeededRandom) -> DeadLetterMessage {
        var message = DeadLetterMessage()
        message.reason = someText(&random)
        message.error = someText(&random)
        message.blame = Blame.allCases.randomElement(using: &random)
        message.text = someText(&random)
        message.attempts = randomNumber(&random)
        message.firstFailed = randomNumber(&random)
        message.lastFailed = randomNumber(&random)
        message.envelope = [0x80] + someBytes(&random)
        message.url = someText(&random)
        message.parent = someText(&random)
        message.nodeID = someText(&random)
        message.history = (0..<Int.random(in: 0..<20, using: &random)).map { _ in
            FailedAttempt(
                time: randomNumber(&random), error: someText(&random), text: someText(&random),
                status: randomNumber(&random))
        }
        message.causes = (0..<Int.random(in: 0..<3, using: &random)).map { _ in someText(&random) }
        return message
    }
}
