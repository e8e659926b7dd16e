// Valid, invalid, truncated and hostile JSON. Each input ends at a guard page.
import CMocraJSON
import TestSupport
import Testing

/// A parsed tree whose input ends at a guard page.
@safe private struct TestTree {
    private let tree: UnsafePointer<mocra_json_tree>

    /// Passes the parsed tree to the closure, or nil and the error.
    static func with<Result>(
        _ json: some Collection<UInt8>, _ body: (TestTree?, (offset: Int, reason: String)) -> Result
    ) -> Result {
        let guarded = GuardedBytes(capacity: json.count + 1)
        return unsafe guarded.with(json, .beforeGuard) { data, count in
            var tree = unsafe mocra_json_tree()
            var fault = unsafe mocra_json_fault()
            guard unsafe mocra_json_tree_init(&tree, data, count, &fault) == 0 else {
                let reason = unsafe fault.reason.map { unsafe String(cString: $0) } ?? "-"
                return unsafe body(nil, (fault.offset, reason))
            }
            defer { unsafe mocra_json_tree_free(&tree) }
            return unsafe withUnsafePointer(to: &tree) { unsafe body(TestTree(tree: $0), (0, "")) }
        }
    }

    private func node(_ number: UInt32) -> mocra_json_node { unsafe tree.pointee.nodes[Int(number)] }
    var count: Int { unsafe Int(tree.pointee.count) }

    /// The value as text, without white space and with strings unescaped.
    func outline(of number: UInt32 = 0) -> String {
        let node = node(number)
        let written = unsafe Array(
            UnsafeBufferPointer(
                start: tree.pointee.data + Int(node.start), count: Int(node.end - node.start)))
        switch mocra_json_kind(UInt32(node.kind)) {
        case MOCRA_JSON_STRING:
            let meaning = unsafe [UInt8](unsafeUninitializedCapacity: written.count) { buffer, count in
                guard let out = buffer.baseAddress else { return }
                count = unsafe mocra_json_decode(written, written.count, out)
            }
            return "'\(String(decoding: meaning, as: UTF8.self))'"
        case MOCRA_JSON_ARRAY: return "[\(children(of: number).joined(separator: " "))]"
        case MOCRA_JSON_OBJECT: return "{\(children(of: number).joined(separator: " "))}"
        default: return String(decoding: written, as: UTF8.self)
        }
    }

    private func children(of number: UInt32) -> [String] {
        let parent = node(number)
        var children: [String] = []
        var at = number + 1
        while at < parent.next {
            children.append(outline(of: at))
            at = node(at).next
        }
        let isObject = parent.kind == UInt8(MOCRA_JSON_OBJECT.rawValue)
        precondition(Int(parent.count) * (isObject ? 2 : 1) == children.count, "the count is wrong")
        return children
    }

    func member(_ name: String) -> String? {
        let found = unsafe mocra_json_member(tree, 0, Array(name.utf8), name.utf8.count)
        return found == 0 ? nil : outline(of: found)
    }
}

@Suite struct JSONReaderTests {
    @Test(
        "valid JSON parses to the expected value",
        arguments: [
            ("0", "0"), (" -12.50e+3 ", "-12.50e+3"), ("\"\"", "''"), ("[]", "[]"), ("{ }", "{}"),
            ("[1 , [ ], {}, null,true,false]", "[1 [] {} null true false]"),
            (#"{"a":1,"b":[{"c":"d"}]}"#, "{'a' 1 'b' [{'c' 'd'}]}"),
            (#""\"\\\/\b\f\n\r\t""#, "'\"\\/\u{08}\u{0C}\n\r\t'"), (#""\u00e9\uD83D\uDE00""#, "'é😀'"),
            (#""\ud83d\u0041\ude00""#, "'\u{FFFD}A\u{FFFD}'"), (#""\ud83d""#, "'\u{FFFD}'"),
            ("123456789012345678901234567890", "123456789012345678901234567890"),
            ("[\n                    1\n        ]", "[1]"),
            ("\"a rather long text — and its end\"", "'a rather long text — and its end'"),
        ])
    func reads(_ json: String, _ expected: String) {
        TestTree.with(json.utf8) { tree, _ in #expect(tree?.outline() == expected) }
    }

    @Test(
        "invalid JSON is refused",
        arguments: [
            ("", 0, "a value"), ("[", 1, "a value"), ("[1", 2, ", or ]"), ("[1,]", 3, "a value"),
            ("[1 2]", 3, ", or ]"),
            ("{", 1, "a quoted key"), ("{1:2}", 1, "a quoted key"), (#"{"a" 1}"#, 5, ":"),
            (#"{"a":1,}"#, 7, "a quoted key"),
            (#"{"a":1]"#, 6, ", or }"), ("01", 0, "leading zero"), ("-", 1, "a digit"), ("1.", 2, "a digit"),
            ("1e", 2, "a digit"),
            ("+1", 0, "a value"), (".5", 0, "a value"), ("nul", 0, "a value"),
            ("truey", 4, "after the value"),
            ("1 2", 2, "after the value"),
            ("\"a", 0, "unterminated"), ("\"\n\"", 1, "a control"), (#""\x""#, 1, "escape"),
            (#""\u12g4""#, 1, "four"),
            ("'a'", 0, "a value"), ("[1]\0", 3, "after the value"), ("NaN", 0, "a value"),
            ("\u{FEFF}1", 0, "a value"),
        ])
    func refuses(_ json: String, _ offset: Int, _ reason: String) {
        TestTree.with(json.utf8) { tree, fault in
            #expect(tree == nil && fault.offset == offset && fault.reason.contains(reason), "\(fault)")
        }
    }

    @Test("truncated JSON is refused")
    func whatIsCutOffIsNoJSON() {
        let json = #"{"a\n":[1.5e-3,"\ud83d\ude00 and more text",{"b":null}],"c":[[true],"x"]}"#
        for end in 0..<json.utf8.count {
            TestTree.with(json.utf8.prefix(end)) { tree, fault in
                #expect(tree == nil && fault.offset <= end)
            }
        }
    }

    @Test("JSON nested beyond the depth limit is refused")
    func depthIsBounded() {
        let deepest = Int(MOCRA_JSON_DEPTH_MAX)
        for (depth, isRead) in [(deepest, true), (deepest + 1, false), (1_000_000, false)] {
            let json = String(repeating: "[", count: depth) + "1" + String(repeating: "]", count: depth)
            TestTree.with(json.utf8) { tree, _ in #expect((tree != nil) == isRead, "\(depth)") }
        }
    }

    @Test("a JSON member is found by its unescaped name, and the last duplicate wins")
    func membersAreFoundByWhatTheirNamesMean() {
        TestTree.with(#"{"a":1,"\u0061b":2,"a":3,"":4,"ab ":5}"#.utf8) { tree, _ in
            #expect(tree?.member("a") == "3" && tree?.member("ab") == "2" && tree?.member("") == "4")
            #expect(tree?.member("b") == nil && tree?.member("abc") == nil)
        }
    }

    /// One digit and a comma for each value is the densest possible input.
    @Test("the JSON parser builds one tree node per value for an array of 500,000 numbers")
    func nodesAreBoundedByBytes() {
        let json = "[" + String(repeating: "0,", count: 500_000) + "0]"
        TestTree.with(json.utf8) { tree, _ in #expect(tree?.count == 500_002) }
    }
}
