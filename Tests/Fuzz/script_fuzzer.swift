// sources: Parsing/MocraJSON Parsing/MocraJSON/Script
// folder: Parsing/CMocraJSON
// replay: yes
// libFuzzer entry for literals in JavaScript. Whatever is found must be valid JSON, and JSON itself must come
// through with the same structure.

/// 0 for invalid JSON.
private func nodeCount(_ json: Span<UInt8>) -> Int {
    var index = JSONIndex()
    try? index.parse(json)
    return index.count
}

/// Returns the number of nodes in all values.
private func scanAll(_ script: Span<UInt8>, name: String?) -> Int {
    var scanner = ScriptScanner(script, name: name)
    var end = 0
    var total = 0
    while let literal = scanner.next() {
        let json = literal.json
        let count = nodeCount(json.span)
        precondition(count > 0, "a literal is no JSON")
        precondition(literal.end > end && literal.end <= script.count, "a literal's end is out of order")
        end = literal.end
        total += count
    }
    return total
}

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>?, _ size: Int) -> Int32 {
    let input = Array(UnsafeBufferPointer(start: data, count: size))
    _ = scanAll(input.span, name: "x")
    let found = scanAll(input.span, name: nil)
    let expected = nodeCount(input.span)
    precondition(found == expected || !(2..<128 ~= expected), "JSON has changed its structure")
    return 0
}
