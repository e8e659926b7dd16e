// Valid, invalid and randomly corrupted response heads, parsed whole, split and byte by byte.
import CMocraIO
import TestSupport
import Testing

/// A response head and its expected result.
struct HeadCase: Sendable, CustomTestStringConvertible {
    let name: String
    let bytes: [UInt8]
    let headRequest: Bool
    let expected: HeadOutcome

    var testDescription: String { name }

    /// A valid head. If `head.headBytes` is 0, it defaults to the length of `text`.
    static func accepts(
        _ name: String, _ text: String, _ head: ParsedHead, headRequest: Bool = false
    ) -> HeadCase {
        var head = head
        let bytes = latin1(text)
        head.headBytes = head.headBytes == 0 ? bytes.count : head.headBytes
        return HeadCase(name: name, bytes: bytes, headRequest: headRequest, expected: .head(head))
    }

    static func refuses(
        _ error: String, _ text: String, headRequest: Bool = false, name: String? = nil
    ) -> HeadCase {
        let name = name ?? "\(error): \(text.debugDescription)"
        return HeadCase(name: name, bytes: latin1(text), headRequest: headRequest, expected: .failed(error))
    }
}

@Suite("HTTP/1 heads")
struct HTTP1HeadTests {
    @Test("a valid response head parses whole, split or byte by byte", arguments: HeadTables.accepted)
    func accepted(_ example: HeadCase) {
        check(example)
    }

    @Test("an invalid response head gives the same error however it is split", arguments: HeadTables.refused)
    func refused(_ example: HeadCase) {
        check(example)
    }

    @Test("an invalid status line is refused at its first invalid byte", arguments: HeadTables.notHTTP)
    func refusedAtOnce(_ example: EarlyCase) {
        let parser = HeadParser()
        let bytes = latin1(example.text)
        for placement in GuardedBytes.Placement.allCases {
            for count in 0...bytes.count {
                let outcome = parser.parse(bytes[..<count], placement)
                #expect(outcome == (count < example.bytesNeeded ? .more : .failed("NOT_HTTP")), "\(count)")
            }
        }
        #expect(parser.violations == [])
    }

    @Test("4,096 headers are accepted and 4,097 refused")
    func headerCount() {
        for (count, fits) in [(127, true), (128, true), (129, true), (4096, true), (4097, false)] {
            let lines = (0..<count).map { "X-\($0): \($0)\r\n" }
            let parser = HeadParser(capacity: 1 << 16)
            let bytes = latin1("HTTP/1.1 200 OK\r\n" + lines.joined() + "\r\n")
            guard case .head(let head) = parser.parse(bytes) else {
                #expect(!fits && parser.parse(bytes) == .failed("HEADER_TOO_MANY"))
                continue
            }
            #expect(fits && head.headers.count == count)
            #expect(head.headers.last == ["X-\(count - 1)", "\(count - 1)"])
            #expect(parser.violations == [])
        }
    }

    @Test("each byte value is accepted or refused as expected in headers and reason phrases")
    func everyByte() {
        let parser = HeadParser()
        let tokens = Set("!#$%&'*+-.^_`|~0123456789".utf8)
        for byte in UInt8.min...UInt8.max {
            let isLetter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a && byte < 0x80
            let isToken = tokens.contains(byte) || isLetter
            let value = latin1("HTTP/1.1 200 OK\r\nA: b") + [byte] + latin1("c:\r\n\r\n")
            #expect(parser.parse(value).isFailure == (byte == 0), "value \(byte)")
            let name = latin1("HTTP/1.1 200 OK\r\nA") + [byte] + latin1("b:\r\n\r\n")
            let nameFits = isToken || byte == UInt8(ascii: ":")
            if case .head(let head) = parser.parse(name) {
                let isRead = head.headers.contains { $0[0].hasPrefix("A") }
                #expect(isRead == nameFits && byte != 0, "name \(byte)")
            } else {
                #expect(byte == 0, "name \(byte)")
            }
            let reason = latin1("HTTP/1.1 200 O") + [byte] + latin1("K:\r\n\r\n")
            #expect(parser.parse(reason).isFailure == (byte == 0), "reason \(byte)")
        }
        #expect(parser.violations == [])
    }

    @Test("a randomly corrupted response head gives the same result however it is split")
    func mutations() {
        var random = SeededRandom(seed: 0x6d6f_6372_6131)
        let parser = HeadParser()
        let seeds = (HeadTables.accepted + HeadTables.refused).map(\.bytes).filter { $0.count < 600 }
        var counts: [String: Int] = [:]
        for _ in 0..<4000 {
            let bytes = mutate(seeds[Int.random(in: 0..<seeds.count, using: &random)], &random)
            let headRequest = Bool.random(using: &random)
            let whole = parser.parse(bytes, headRequest: headRequest)
            let behind = parser.parse(bytes, headRequest: headRequest, .behindGuard)
            #expect(behind == whole, "\(bytes)")
            let pieces = random.splits(of: bytes.count, most: Int.random(in: 1...40, using: &random))
            let dripped = parser.drip(bytes, pieces: pieces, headRequest: headRequest)
            #expect(dripped == whole, "\(bytes) in \(pieces)")
            if case .failed(let name) = whole {
                counts[name, default: 0] += 1
            } else {
                counts[whole == .more ? "MORE" : "OK", default: 0] += 1
            }
        }
        #expect(parser.violations == [])
        // The mutations must produce every kind of result, or the test proves nothing.
        for name in ["OK", "MORE", "NOT_HTTP", "HEADER_SYNTAX", "FRAMING_AMBIGUOUS", "TRANSFER_ENCODING"] {
            #expect(counts[name, default: 0] > 20, "\(name): \(counts)")
        }
    }

    @Test("HTTP/1 header lookup ignores case and returns the first match")
    func find() {
        let bytes = latin1("HTTP/1.1 200 OK\r\nLocation: /a\r\nX^: 1\r\nLOCATION: /b\r\n\r\n")
        func offset(_ name: String) -> Int {
            unsafe withUnsafeTemporaryAllocation(of: mocra_http1_head.self, capacity: 1) { head in
                let start = head.baseAddress!
                let status = unsafe mocra_http1_parse_head(bytes, bytes.count, 0, false, start)
                #expect(status == MOCRA_OK)
                let found = unsafe mocra_http1_find(start, bytes, name, name.utf8.count).name
                return found.length == 0 ? -1 : Int(found.offset)
            }
        }
        #expect(offset("location") == 17)
        #expect(offset("x^") == 31)
        #expect(offset("x~") == -1)
        #expect(offset("locatio") == -1)
        #expect(offset("locations") == -1)
        #expect(offset("") == -1)
    }

    @Test("a response head that arrives slowly is not rescanned from its start")
    func dripCost() {
        let lines = String(repeating: "X-Padding: \(String(repeating: "p", count: 1000))\r\n", count: 64)
        let bytes = latin1("HTTP/1.1 200 OK\r\n" + lines + "\r\n")
        let guarded = GuardedBytes(capacity: bytes.count)
        unsafe guarded.with(bytes, .behindGuard) { data, length in
            unsafe withUnsafeTemporaryAllocation(of: mocra_http1_head.self, capacity: 1) { head in
                let start = head.baseAddress!
                for count in 1..<length {
                    // The parser may reread the status line, so the first memory page stays readable.
                    let seen = (count - 4) / guarded.pageBytes
                    guarded.protectPages(1..<max(1, seen))
                    let status = unsafe mocra_http1_parse_head(data, count, count - 1, false, start)
                    guard status == MOCRA_MORE else {
                        Issue.record("answer \(status) after \(count) bytes")
                        return
                    }
                }
                guarded.unprotectPages()
                let status = unsafe mocra_http1_parse_head(data, length, length - 1, false, start)
                #expect(status == MOCRA_OK)
                #expect(unsafe Int(start.pointee.head_bytes) == length)
            }
        }
    }

    /// Parses the head whole, by prefix, by byte and in random pieces, with a guard page on either side.
    private func check(_ example: HeadCase) {
        let parser = HeadParser()
        var random = SeededRandom(seed: 17)
        let bytes = example.bytes
        let isHEAD = example.headRequest
        for placement in GuardedBytes.Placement.allCases {
            #expect(parser.parse(bytes, headRequest: isHEAD, placement) == example.expected)
            var refusedBefore = false
            for count in 0..<bytes.count {
                let outcome = parser.parse(bytes[..<count], headRequest: isHEAD, placement)
                if case .head(let head) = example.expected, count >= head.headBytes {
                    #expect(outcome == example.expected, "the first \(count) bytes")
                } else if refusedBefore || outcome.isFailure {
                    #expect(outcome == example.expected, "the first \(count) bytes")
                    refusedBefore = true
                } else {
                    #expect(outcome == .more, "the first \(count) bytes")
                }
            }
            let singly = Array(repeating: 1, count: bytes.count)
            let dripped = parser.drip(bytes, pieces: singly, headRequest: isHEAD, placement)
            #expect(dripped == example.expected)
            for most in [2, 3, 5, 40] {
                let pieces = random.splits(of: bytes.count, most: most)
                let outcome = parser.drip(bytes, pieces: pieces, headRequest: isHEAD, placement)
                #expect(outcome == example.expected, "\(pieces)")
            }
        }
        #expect(parser.violations == [])
    }

    /// One to four random edits.
    private func mutate(_ bytes: [UInt8], _ random: inout SeededRandom) -> [UInt8] {
        let telling = latin1("\r\n\0 \t:,;05a\u{7f}\u{80}\u{ff}")
        var bytes = bytes
        for _ in 0..<Int.random(in: 1...4, using: &random) {
            let at = Int.random(in: 0...bytes.count, using: &random)
            let byte = telling[Int.random(in: 0..<telling.count, using: &random)]
            switch Int.random(in: 0..<5, using: &random) {
            case 0:
                bytes.insert(byte, at: at)
            case 1 where at < bytes.count:
                bytes[at] = byte
            case 2 where at < bytes.count:
                bytes.remove(at: at)
            case 3 where at < bytes.count:
                let end = min(bytes.count, at + Int.random(in: 1...30, using: &random))
                bytes.insert(contentsOf: bytes[at..<end], at: at)
            default:
                bytes.removeSubrange(max(0, bytes.count - Int.random(in: 0...3, using: &random))...)
            }
        }
        return bytes
    }
}
