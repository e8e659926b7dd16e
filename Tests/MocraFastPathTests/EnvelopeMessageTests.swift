// Tests the messages that envelopes carry, payload encodings, and the blob store for large payloads.

import Glibc
import MocraFastPath
import TestSupport
import Testing

private func envelope(_ kind: EnvelopeKind) -> Envelope {
    Envelope(kind, namespace: "n", module: "m", node: "d", id: UUIDv7(high: 1, low: 2), created: 3)
}

/// A blob store whose operations always fail.
private struct BrokenStore: BlobStore {
    func put(_ content: Span<UInt8>, as hash: ContentHash) throws(EnvelopeError) {
        throw .blobStore("cannot write: no space left on device")
    }

    func get(_ hash: ContentHash, bytesMax: Int) throws(EnvelopeError) -> [UInt8] { throw .missingBlob(hash) }
}

@Suite struct EnvelopeMessageTests {
    private func comesBack<Message: EnvelopeMessage>(_ make: (inout SeededRandom) -> Message) throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        for round in 0..<300 {
            let message = make(&random)
            for codec in EnvelopeCodec.allCases {
                var carrier = envelope(Message.kind)
                try carrier.setMessage(message, codec)
                let bytes = carrier.encoded(codec)
                let back = try Envelope(bytes.span).message(as: Message.self)
                guard back == message else {
                    Issue.record("seed \(seed), round \(round), \(codec): \(message) came back as \(back)")
                    return
                }
                if round < 20 { cut(message.encoded(codec), as: Message.self) }
            }
        }
    }

    private func cut<Message: EnvelopeMessage>(_ bytes: [UInt8], as type: Message.Type) {
        for length in 0..<min(bytes.count, 300) {
            let cut = Array(bytes[..<length])
            guard (try? Message(cut.span)) == nil else {
                Issue.record("\(length) of \(bytes) was read")
                return
            }
        }
    }

    @Test("task messages survive a round trip through MessagePack and JSON")
    func tasksComeBack() throws { try comesBack(TaskMessage.random) }
    @Test("request messages survive a round trip through MessagePack and JSON")
    func requestsComeBack() throws { try comesBack(RequestMessage.random) }
    @Test("response messages survive a round trip through MessagePack and JSON")
    func responsesComeBack() throws { try comesBack(ResponseMessage.random) }
    @Test("parse messages survive a round trip through MessagePack and JSON")
    func parsesComeBack() throws { try comesBack(ParseMessage.random) }
    @Test("error messages survive a round trip through MessagePack and JSON")
    func errorsComeBack() throws { try comesBack(ErrorMessage.random) }
    @Test("dead-letter messages survive a round trip through MessagePack and JSON")
    func deadLettersComeBack() throws { try comesBack(DeadLetterMessage.random) }

    @Test("a JSON message envelope embeds its payload as a readable JSON object")
    func messagesAreReadableInJSON() throws {
        var carrier = envelope(.request)
        var message = RequestMessage()
        message.url = "https://example.com/?a=\"1\"&b=\n"
        message.headers = [HeaderField("Accept", "*/*")]
        try carrier.setMessage(message, .json)
        let text = String(decoding: carrier.encodedJSON(), as: UTF8.self)
        #expect(
            text.hasSuffix(
                #""message":{"url":"https://example.com/?a=\"1\"&b=\u000a","method":"GET","#
                    + #""headers":[["Accept","*/*"]]}}"#), "\(text)")
    }

    @Test("decoding a request message skips fields that it does not know")
    func newerFieldsArePassedOver() throws {
        let bytes = encoded { writer in
            writer.writeMapHeader(count: 3)
            writer.write(0)
            writer.write("https://example.com/")
            writer.write(1)
            writer.write("GET")
            writer.write(99)
            writer.writeArrayHeader(count: 1)
            writer.writeNil()
        }
        #expect(try RequestMessage(bytes.span).url == "https://example.com/")
        let json = #"{"later":{"a":1},"url":"https://example.com/","method":"GET"}"#
        #expect(try RequestMessage(Array(json.utf8).span).method == "GET")
    }

    @Test(
        "a request message with a missing or invalid field is refused",
        arguments: [
            #"{"method":"GET"}"#, #"{"url":"a","method":"GET","depth":-1}"#, #"{"url":1,"method":"GET"}"#,
            #"{"url":"a","method":"GET","headers":[["a"]]}"#,
            #"{"url":"a","method":"GET","headers":[["a","b","c"]]}"#,
            #"{"url":"a","method":"GET","headers":["a","b"]}"#, #"{"url":"a","method":"GET","parent":"x"}"#,
            #"{"url":"a","method":"GET","limit_keys":["a",]}"#, #"{"url":"a","method":"GET","body":"="}"#,
            #"{"url":"a","method":"GET","dont_filter":1}"#, #"{"url":"a","method":"GET","dont_filter":null}"#,
        ])
    func wrongMessagesAreRefused(_ text: String) {
        let bytes = Array(text.utf8)
        #expect(throws: EnvelopeError.self) { _ = try RequestMessage(bytes.span) }
    }

    @Test func aRequestMessageWithFieldsOutOfOrderIsRefused() {
        let bytes = encoded { writer in
            writer.writeMapHeader(count: 2)
            writer.write(1)
            writer.write("GET")
            writer.write(0)
            writer.write("https://example.com/")
        }
        #expect(throws: EnvelopeError.unordered(field: 0, offset: 6)) { _ = try RequestMessage(bytes.span) }
    }

    @Test("reading a message envelope as the wrong message type is an error")
    func otherKindsAreRefused() {
        #expect(throws: EnvelopeError.otherKind(expected: .task, found: .parse)) {
            _ = try envelope(.parse).message(as: TaskMessage.self)
        }
    }

    // MARK: Payloads

    @Test("a message's payload is inline, compressed or stored as a blob, depending on its size")
    func sizeDecidesWhereThePayloadGoes() throws {
        let folder = try TemporaryDirectory()
        let store = try FileBlobStore(folder: folder.file("blobs"))
        let limits = EnvelopeLimits(
            compressionThresholdBytes: 1000, blobThresholdBytes: 5000, payloadBytesMax: 9000)
        for (count, form) in [(1000, "inline"), (1001, "zstd"), (5000, "zstd"), (5001, "blob")] {
            let content = [UInt8](repeating: 7, count: count)
            var carrier = envelope(.task)
            try carrier.setPayload(content, limits: limits, blobs: store)
            let found =
                switch carrier.payload {
                case .inline: "inline"
                case .zstd: "zstd"
                case .blob: "blob"
                }
            #expect(found == form, "\(count)")
            #expect(try carrier.payloadContent(limits: limits, blobs: store) == content)
        }
        var carrier = envelope(.task)
        #expect(throws: EnvelopeError.tooLarge(bytesMax: 9000)) {
            try carrier.setPayload([UInt8](repeating: 7, count: 9001), limits: limits, blobs: store)
        }
        try carrier.setPayload([UInt8](repeating: 7, count: 6000), limits: limits)
        guard case .zstd = carrier.payload else {
            Issue.record("without a store a large payload is packed, not \(carrier.payload)")
            return
        }
    }

    @Test("a message payload that compression does not shrink is stored uncompressed")
    func whatDoesNotPackIsNotPacked() throws {
        var random = SeededRandom(seed: 2)
        let noise = (0..<2000).map { _ in UInt8.random(in: 0...255, using: &random) }
        var carrier = envelope(.task)
        try carrier.setPayload(noise, limits: EnvelopeLimits(compressionThresholdBytes: 100))
        #expect(carrier.payload == .inline(noise))
    }

    @Test("a compressed payload that is truncated or declares a wrong size is refused")
    func liesAboutSizesAreRefused() throws {
        var carrier = envelope(.task)
        let content = [UInt8](repeating: 7, count: 100_000)
        try carrier.setPayload(content)
        guard case .zstd(let packed, 100_000) = carrier.payload else {
            Issue.record("\(carrier.payload)")
            return
        }
        for count in [0, 1, 99_999, 100_001, 64 << 20] {
            carrier.payload = .zstd(packed, byteCount: count)
            #expect(throws: EnvelopeError.damagedPayload, "\(count)") { try carrier.payloadContent() }
        }
        carrier.payload = .zstd(packed, byteCount: 1 << 40)
        #expect(throws: EnvelopeError.tooLarge(bytesMax: 64 << 20)) { try carrier.payloadContent() }
        for length in 0..<packed.count {
            carrier.payload = .zstd(Array(packed[..<length]), byteCount: 100_000)
            guard (try? carrier.payloadContent()) == nil else {
                Issue.record("\(length) of \(packed.count) bytes unpacked")
                return
            }
        }
    }

    // MARK: Blobs

    @Test("the blob store returns stored content, and detects and repairs damage")
    func blobsAreWhatWasPut() throws {
        let folder = try TemporaryDirectory()
        let store = try FileBlobStore(folder: folder.file("blobs"))
        let content = Array("some content".utf8)
        let hash = ContentHash(of: content.span)
        #expect(hash.description == "290f493c44f5d63d06b374d0a5abd292fae38b92cab2fae5efefe1b0e9347f56")
        #expect(ContentHash(hash.description) == hash)
        #expect(throws: EnvelopeError.missingBlob(hash)) { try store.get(hash, bytesMax: 100) }
        try store.put(content.span, as: hash)
        try store.put(content.span, as: hash)
        #expect(try store.get(hash, bytesMax: content.count) == content)
        #expect(throws: EnvelopeError.tooLarge(bytesMax: 11)) { try store.get(hash, bytesMax: 11) }

        let path = folder.file("blobs/29/\(hash)")
        try folder.write("blobs/29/\(hash)", Array("some CONTENT".utf8))
        #expect(throws: EnvelopeError.damagedBlob(hash)) { try store.get(hash, bytesMax: 100) }
        // Storing the blob again repairs a corrupt or truncated file.
        try store.put(content.span, as: hash)
        #expect(try store.get(hash, bytesMax: 100) == content)
        try folder.write("blobs/29/\(hash)", Array("some".utf8))
        try store.put(content.span, as: hash)
        #expect(try readBytes(path) == content)

        try store.remove(hash)
        try store.remove(hash)
        #expect(throws: EnvelopeError.missingBlob(hash)) { try store.get(hash, bytesMax: 100) }
    }

    @Test("concurrent writes of the same blob all succeed")
    func manyPutTheSameBlobAtOnce() async throws {
        let folder = try TemporaryDirectory()
        let store = try FileBlobStore(folder: folder.file("blobs"))
        let content = [UInt8](repeating: 5, count: 50_000)
        let hash = ContentHash(of: content.span)
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<8 {
                group.addTask {
                    try store.put(content.span, as: hash)
                    #expect(try store.get(hash, bytesMax: 50_000) == content)
                }
            }
            try await group.waitForAll()
        }
    }

    @Test("a failing or missing blob store gives an error and leaves the payload unchanged")
    func aStoreThatFailsSaysSo() throws {
        let folder = try TemporaryDirectory()
        let path = folder.file("blobs")
        #expect(
            throws: EnvelopeError.blobStore(
                "cannot create the directory \(path)/a: No such file or directory")
        ) {
            try FileBlobStore(folder: path + "/a")
        }
        var carrier = envelope(.task)
        try carrier.setPayload([1])
        let limits = EnvelopeLimits(blobThresholdBytes: 0)
        #expect(throws: EnvelopeError.blobStore("cannot write: no space left on device")) {
            try carrier.setPayload([2], limits: limits, blobs: BrokenStore())
        }
        #expect(carrier.payload == .inline([1]), "as before")
        carrier.payload = .blob(ContentHash(of: [1].span), byteCount: 1)
        #expect(throws: EnvelopeError.noBlobStore) { try carrier.payloadContent() }

        // A blob that is larger than the envelope declares counts as damaged.
        let store = try FileBlobStore(folder: folder.file("other") + "/")
        let hash = ContentHash(of: [1, 2, 3].span)
        try store.put([1, 2, 3].span, as: hash)
        carrier.payload = .blob(hash, byteCount: 2)
        #expect(throws: EnvelopeError.damagedBlob(hash)) { try carrier.payloadContent(blobs: store) }
    }
}
