// Tests round trips and invalid input for envelopes in MessagePack and JSON.

import MocraFastPath
import TestSupport
import Testing

private func plain() -> Envelope {
    var envelope = Envelope(
        .request, namespace: "demo", module: "catalogue", node: "detail",
        id: UUIDv7("0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d")!, created: 1_700_000_000_000,
        payload: .inline([1, 2, 3]))
    envelope.priority = -3
    return envelope
}

private func fault(of bytes: [UInt8]) -> EnvelopeError? {
    do throws(EnvelopeError) {
        _ = try Envelope(bytes.span)
        return nil
    } catch {
        return error
    }
}

/// A map key and a closure that writes its value.
private typealias Pair = (Int, @Sendable (inout MessagePackWriter) -> Void)

/// Encodes a map with these pairs, in order.
private func map(_ pairs: [Pair]) -> [UInt8] {
    encoded { writer in
        writer.writeMapHeader(count: pairs.count)
        for (key, write) in pairs {
            writer.write(key)
            write(&writer)
        }
    }
}

private let version: Pair = (0, { $0.write(1) })
private let kind: Pair = (1, { $0.write(2) })
private let id: Pair =
    (9, { $0.writeBinary([UInt8](repeating: 7, count: 16).span) })
private let created: Pair = (15, { $0.write(5) })

@Suite struct EnvelopeTests {
    @Test(
        "random message envelopes survive a round trip through MessagePack and JSON",
        arguments: EnvelopeCodec.allCases)
    func anyEnvelopeComesBack(_ codec: EnvelopeCodec) throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        for round in 0..<TestSize.pick(400, full: 2_000) {
            let envelope = randomEnvelope(&random)
            let bytes = envelope.encoded(codec)
            let back = try Envelope(bytes.span)
            // Compares the bytes too, because equal Swift strings can have different bytes.
            guard back == envelope, back.encoded(codec) == bytes, EnvelopeCodec(of: bytes.span) == codec
            else {
                Issue.record("seed \(seed), round \(round): \(envelope) came back as \(back)")
                return
            }
        }
    }

    @Test(
        "a message envelope that is truncated or has a trailing byte is refused",
        arguments: EnvelopeCodec.allCases)
    func anyCutFailsCleanly(_ codec: EnvelopeCodec) throws {
        var random = SeededRandom(seed: 4)
        for _ in 0..<TestSize.pick(12, full: 60) {
            var envelope = randomEnvelope(&random)
            envelope.namespace = String(envelope.namespace.prefix(40))
            envelope.payload = .inline([1, 2, 3])
            envelope.trace?.state = ""
            let bytes = envelope.encoded(codec)
            for length in 0..<min(bytes.count, 600) {
                guard fault(of: Array(bytes[..<length])) != nil else {
                    Issue.record("\(length) of \(bytes) was read")
                    return
                }
            }
            #expect(fault(of: bytes + [0x01]) != nil, "a byte more")
        }
    }

    @Test("a randomly corrupted message envelope is refused, or survives a round trip")
    func anyChangeIsReadOrRefused() throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        var refused = 0
        for _ in 0..<10_000 {
            let codec = EnvelopeCodec.allCases.randomElement(using: &random)!
            var bytes = randomEnvelope(&random).encoded(codec)
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                let at = Int.random(in: 0..<min(bytes.count, 400), using: &random)
                bytes[at] = UInt8.random(in: 0...255, using: &random)
            }
            guard let read = try? Envelope(bytes.span) else {
                refused += 1
                continue
            }
            let again = try Envelope(read.encoded(codec).span)
            guard again == read else {
                Issue.record("seed \(seed): \(read) came back as \(again)")
                return
            }
        }
        #expect(refused > 1000, "seed \(seed): a reader that takes anything is none")
    }

    /// Fields in their shortest encoding take a fast path. A longer encoding of the first key forces the
    /// whole envelope onto the general path.
    @Test("the fast-path and general decoders of message envelopes give the same values and errors")
    func bothWaysOfReadingAgree() throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        var refused = 0
        for _ in 0..<20_000 {
            var written = randomEnvelope(&random).encodedMessagePack()
            // The first key follows the map header, which has three bytes for 16 fields or more.
            let key = written[0] == 0xde ? 3 : 1
            for _ in 0..<Int.random(in: 0...2, using: &random) {
                let at = Int.random(in: (key + 1)..<min(written.count, 200), using: &random)
                written[at] =
                    Bool.random(using: &random) ? written[at] &+ 1 : .random(in: 0...255, using: &random)
            }
            let general = written[..<key] + [0xcc] + written[key...]
            let (one, other) = (outcome(of: written, later: 1), outcome(of: Array(general), later: 0))
            guard one == other else {
                Issue.record("seed \(seed): \(written) gives \(one) one way and \(other) the other")
                return
            }
            guard case .success(let envelope) = one else {
                refused += 1
                continue
            }
            for bytes in [written, Array(general)] {
                let route = try EnvelopeRoute(bytes.span)
                let (module, node) = (copied(route.module), copied(route.node))
                guard route.kind == envelope.kind, route.priority == envelope.priority,
                    route.notBefore == envelope.notBefore, module == Array(envelope.module.utf8),
                    node == Array(envelope.node.utf8)
                else {
                    Issue.record("seed \(seed): the route of \(bytes) is another one")
                    return
                }
            }
        }
        #expect(refused > 1000, "seed \(seed)")
    }

    /// - Parameter later: The number of bytes to add to an error's offset.
    private func outcome(of bytes: [UInt8], later: Int) -> Result<Envelope, EnvelopeError> {
        do throws(EnvelopeError) {
            return .success(try Envelope(messagePack: bytes.span))
        } catch .messagePack(let error) {
            return .failure(.messagePack(MessagePackError(error.kind, at: error.offset + later)))
        } catch .unordered(let field, let offset) {
            return .failure(.unordered(field: field, offset: offset + later))
        } catch {
            return .failure(error)
        }
    }

    @Test("bytes after a message envelope's MessagePack map are not read as a field")
    func whatStandsBehindTheMapIsNoField() throws {
        // The header declares two fields, so what looks like a third is trailing data.
        let bytes = Array(map([version, kind]) + [4, 0xa1, 0x61])
        let route = try EnvelopeRoute(bytes.span)
        let namespace = copied(route.namespace)
        #expect(namespace.isEmpty)
        #expect(fault(of: bytes) == .messagePack(MessagePackError(.trailingBytes, at: 5)))
    }

    @Test("a message envelope encodes into the caller's buffer, or throws if that is too small")
    func anEnvelopeEncodesIntoTheCallersBufferOrThrowsIfItIsTooSmall() throws {
        let envelope = plain()
        var buffer = [UInt8](repeating: 0xaa, count: 200)
        let count = try envelope.encode(into: buffer.mutableSpan)
        #expect(Array(buffer[..<count]) == envelope.encodedMessagePack())
        #expect(buffer[count...].allSatisfy { $0 == 0xaa })

        var small = [UInt8](repeating: 0, count: count - 1)
        #expect(envelope.encodedByteCount == count)
        #expect(throws: MessagePackError(.noRoom, at: count)) { try envelope.encode(into: small.mutableSpan) }
    }

    /// Other programs and queued messages depend on these exact bytes.
    @Test("a message envelope's MessagePack and JSON encodings match fixed bytes")
    func theFormIsFixed() {
        var form: [UInt8] = [0x89, 0x00, 0x01, 0x01, 0x02, 0x02, 0xfd]
        form += [0x04, 0xa4] + Array("demo".utf8)
        form += [0x05, 0xa9] + Array("catalogue".utf8)
        form += [0x06, 0xa6] + Array("detail".utf8)
        form += [0x09, 0xc4, 16, 0x01, 0x98, 0xc2, 0xf1, 0x7e, 0x4a, 0x7b, 0x3c]
        form += [0x9d, 0x21, 0x4f, 0x6e, 0x8a, 0x0b, 0x1c, 0x2d]
        form += [0x0f, 0xcf, 0, 0, 0x01, 0x8b, 0xcf, 0xe5, 0x68, 0x00]
        form += [0x12, 0xc4, 3, 1, 2, 3]
        #expect(plain().encodedMessagePack() == form)
        let text = String(decoding: plain().encodedJSON(), as: UTF8.self)
        #expect(
            text == #"{"version":1,"kind":"request","priority":-3,"namespace":"demo","module":"catalogue","#
                + #""node":"detail","id":"0198c2f1-7e4a-7b3c-9d21-4f6e8a0b1c2d","created":1700000000000,"#
                + #""payload":"AQID"}"#)
    }

    @Test("a message envelope's absent optional fields decode as empty")
    func whatIsNotThereIsEmpty() throws {
        let envelope = try Envelope(map([version, kind, id, created]).span)
        #expect(envelope.kind == .request)
        #expect(envelope.created == 5)
        #expect(envelope.payload == .inline([]))
        #expect(envelope.namespace == "")
        #expect(envelope.run == nil)
        let json = #" {"version": 1, "kind": "task", "created": 0, "id": "\#(plain().id)"} "#
        #expect(try Envelope(json: Array(json.utf8).span).kind == .task)
    }

    @Test("decoding a message envelope skips unknown fields")
    func whatIsNotKnownIsPassedOver() throws {
        let more: Pair =
            (
                40,
                {
                    $0.writeArrayHeader(count: 2)
                    $0.writeMapHeader(count: 1)
                    $0.write(1)
                    $0.write("x")
                    $0.writeNil()
                }
            )
        let far: Pair = (1 << 40, { $0.write(1.5) })
        #expect(try Envelope(map([version, kind, id, created, more, far]).span).created == 5)
        let json =
            #"{"new":[{"a":[]},-1.5e3,"\u0041"],"version":1,"kind":"task","created":3,"id":"\#(plain().id)"}"#
        #expect(try Envelope(json: Array(json.utf8).span).created == 3)
    }

    @Test("a MessagePack envelope with missing, unordered or invalid fields is refused")
    func wrongMapsAreRefused() {
        #expect(fault(of: map([kind, version, id, created])) == .unordered(field: 0, offset: 3))
        #expect(fault(of: map([version, kind, kind, id, created])) == .unordered(field: 1, offset: 5))
        #expect(fault(of: map([version, kind, created])) == .missing("id"))
        #expect(fault(of: map([kind, id, created])) == .missing("version"))
        #expect(fault(of: map([version, kind, id])) == .missing("created"))
        #expect(fault(of: map([(0, { $0.write(2) }), kind, id, created])) == .unsupportedVersion(2))
        #expect(fault(of: map([(0, { $0.write(0) }), kind, id, created])) == .invalid("version"))
        #expect(fault(of: map([version, (1, { $0.write(7) }), id, created])) == .unknownKind("7"))
        #expect(fault(of: map([version, (1, { $0.write(-1) }), id, created])) == .unknownKind("-1"))
        #expect(
            fault(of: map([version, kind, (9, { $0.writeBinary([1].span) }), created])) == .invalid("id"))
        let payload: Pair = (18, { $0.writeBinary([1].span) })
        let packed: Pair = (19, { $0.writeBinary([1].span) })
        let size: Pair = (21, { $0.write(1) })
        #expect(fault(of: map([version, kind, id, created, payload, packed, size])) == .invalid("payload"))
        #expect(fault(of: map([version, kind, id, created, packed])) == .invalid("byte_count"))
        #expect(fault(of: map([version, kind, id, created, payload, size])) == .invalid("byte_count"))
        #expect(
            fault(of: map([version, kind, id, created, (20, { $0.writeBinary([1].span) }), size]))
                == .invalid("blob"))
        let trace: Pair =
            (16, { $0.writeBinary([UInt8](repeating: 0, count: 25).span) })
        #expect(fault(of: map([version, kind, id, created, trace])) == .invalid("trace"))
        let nothing: Pair = (16, { $0.writeBinary([UInt8]().span) })
        #expect(fault(of: map([version, kind, id, created, nothing])) == .invalid("trace"))
        #expect(
            fault(of: map([version, kind, id, created, (17, { $0.write("a") })])) == .invalid("trace_state"))
        #expect(fault(of: []) == .unknownCodec)
        #expect(fault(of: [0xc0]) == .unknownCodec)
        #expect(fault(of: [0xdf, 0xff, 0xff, 0xff, 0xff]) != nil, "2³² fields")
    }

    @Test(
        "a malformed JSON envelope is refused",
        arguments: [
            #"{}"#, #"{"version":1}"#, #"{"version":2,"kind":"task","created":0,"id":"ID"}"#,
            #"{"version":1.0,"kind":"task","created":0,"id":"ID"}"#,
            #"{"version":01,"kind":"task","created":0,"id":"ID"}"#,
            #"{"version":1,"kind":"tusk","created":0,"id":"ID"}"#,
            #"{"version":1,"kind":"task","created":-1,"id":"ID"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","id":"ID"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","payload":"AQI"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","payload":"AQJ="}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","payload":"AQ==","message":{}}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","message":[]}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","trace_parent":"00-0-0-0"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","node":"\ud800"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID","node":"\x"}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID",}"#,
            #"{"version":1,"kind":"task","created":0,"id":"ID"} x"#,
            #"{"version":1,"kind":"task","created":0,"id":"IDx"}"#,
            "{\"version\":1,\"kind\":\"task\",\"created\":0,\"id\":\"ID\",\"node\":\"\n\"}",
        ])
    func wrongJSONIsRefused(_ text: String) {
        let text = text.replacing("ID", with: plain().id.description)
        #expect(fault(of: Array(text.utf8)) != nil)
    }

    @Test("the error for an invalid JSON envelope names the field or value")
    func wrongJSONIsNamed() {
        let id = plain().id
        let lines: [(String, EnvelopeError)] = [
            (#""version":1,"kind":"tusk","created":0,"id":"\#(id)""#, .unknownKind("tusk")),
            (#""version":2,"kind":"task","created":0,"id":"\#(id)""#, .unsupportedVersion(2)),
            (#""version":1,"kind":"task","id":"\#(id)""#, .missing("created")),
            (#""version":1,"kind":"task","created":0"#, .missing("id")),
            (#""version":1,"kind":"task","created":0,"id":"x""#, .invalid("id")),
            (
                #""version":1,"kind":"task","created":0,"id":"\#(id)","trace_parent":"""#,
                .invalid("trace_parent")
            ),
            (#""version":1,"kind":"task","created":0,"id":"\#(id)","zstd":"""#, .invalid("byte_count")),
        ]
        for (line, expected) in lines { #expect(fault(of: Array("{\(line)}".utf8)) == expected, "\(line)") }
    }

    /// Swift's strings would treat these two names as equal.
    @Test("JSON keys that differ only in Unicode normalization are not refused as duplicates")
    func namesAreComparedByTheirBytes() throws {
        let names = "\"\u{e9}\":1,\"e\u{301}\":2"
        let json = "{\(names),\"version\":1,\"kind\":\"task\",\"created\":3,\"id\":\"\(plain().id)\"}"
        #expect(try Envelope(json: Array(json.utf8).span).created == 3)
    }

    /// The sizes cover lookup by position, by pairwise comparison and by hashing.
    @Test(
        "a JSON envelope's fields may be in any order, but not repeated",
        arguments: [0, 1, 20, 47, 48, 49, 500])
    func namesMayStandOnceAndInAnyOrder(others: Int) throws {
        var members = (0..<others).map { "\"\($0)\":[\($0),{}]" }
        members += ["\"\\u0076ersion\":1", "\"kind\":\"task\"", "\"created\":3", "\"id\":\"\(plain().id)\""]
        for turn in 0..<members.count {
            let turned = members[turn...] + members[..<turn]
            let json = "{\(turned.joined(separator: ","))}"
            #expect(try Envelope(json: Array(json.utf8).span).created == 3)
        }
        for name in ["version", "\\u0076ersion", "i\\u0064", others > 0 ? "0" : "kind"] {
            let json = "{\(members.joined(separator: ",")),\"\(name)\":0}"
            #expect(fault(of: Array(json.utf8)) == .json(.duplicateName, offset: json.utf8.count - 2))
        }
    }

    @Test("a message envelope encodes as one line of JSON, even if its payload has line breaks")
    func anEnvelopeIsOneLineOfJSON() throws {
        var envelope = plain()
        envelope.payload = .inline(Array("{\n\"a\":\r1}".utf8))
        let text = envelope.encodedJSON()
        #expect(!text.contains(0x0a) && !text.contains(0x0d))
        #expect(try Envelope(text.span) == envelope)
    }

    @Test("a JSON envelope that is nested too deeply or has invalid UTF-8 is refused")
    func deepJSONIsRefused() {
        let text = #"{"a":"# + String(repeating: "[", count: 100_000)
        #expect(fault(of: Array(text.utf8)) == .json(.tooDeep, offset: 5 + 127))
        #expect(fault(of: Array("{\"a\":\"".utf8) + [0xff, 0x22, 0x7d]) == .json(.invalidString, offset: 0))
    }

    @Test("a message envelope's routing fields can be read without decoding the rest")
    func theRouteIsReadAlone() throws {
        var envelope = plain()
        envelope.notBefore = 9
        var bytes = envelope.encodedMessagePack()
        // The truncation is after the route's fields, so it goes unnoticed.
        bytes.removeLast(10)
        let route = try EnvelopeRoute(bytes.span)
        let (namespace, module, node) = (
            copied(route.namespace), copied(route.module), copied(route.node)
        )
        #expect(route.kind == .request)
        #expect(route.priority == -3)
        #expect(route.notBefore == 9)
        #expect(namespace == Array("demo".utf8))
        #expect(module == Array("catalogue".utf8))
        #expect(node == Array("detail".utf8))
        #expect(throws: EnvelopeError.missing("kind")) {
            _ = try EnvelopeRoute(map([version, id]).span).kind
        }
        #expect(throws: EnvelopeError.unsupportedVersion(9)) {
            _ = try EnvelopeRoute(map([(0, { $0.write(9) })]).span).kind
        }
    }

    @Test("the routing fields read from a random encoded envelope match the original's")
    func routeAndViewAgree() throws {
        var random = SeededRandom(seed: 11)
        for _ in 0..<1000 {
            let envelope = randomEnvelope(&random)
            let bytes = envelope.encodedMessagePack()
            let route = try EnvelopeRoute(bytes.span)
            let (namespace, module, node) = (
                copied(route.namespace), copied(route.module), copied(route.node)
            )
            guard route.kind == envelope.kind, route.priority == envelope.priority,
                route.notBefore == envelope.notBefore, namespace == Array(envelope.namespace.utf8),
                module == Array(envelope.module.utf8), node == Array(envelope.node.utf8)
            else {
                Issue.record("the route of \(envelope) is another one")
                return
            }
        }
    }
}
