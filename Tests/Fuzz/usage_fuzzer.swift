// sources: Parsing/MocraExtraction/Usage Parsing/MocraExtraction/Robots
// package: swift-http-structured-headers RawStructuredFieldValues
// libFuzzer entry for usage preferences. An input is read as a robots.txt, and each of its first lines as a
// header's value, a rule of tdmrep.json and a path.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    let lines = input.split(separator: UInt8(ascii: "\n")).prefix(4).map { Array($0) }
    let texts = lines.map { String(decoding: $0, as: UTF8.self) }
    let robots = UsageRules(robots: input.span, productToken: "mocra")
    let tdmRep = UsageRules(
        lines.map { .init(.tdmReservation, $0.count % 3 == 0 ? "0" : "1", from: .wellKnown, path: $0) })
    for text in texts {
        checkValue(text)
        check(robots, path: "/" + text)
        check(tdmRep, path: "/" + text)
    }
    return 0
}

private func checkValue(_ text: String) {
    for signal in [UsageStatement.Signal.contentUsage, .contentSignal, .tdmReservation] {
        let statement = UsageStatement(signal, text, from: .header)
        precondition(!statement.reserved.contains(where: statement.allowed.contains))
        precondition(statement.value.unicodeScalars.count <= UsageStatement.textMax)
    }
    // Appending a member to a valid dictionary keeps it valid, and changes only that member's key.
    guard var tokens = StructuredDictionary.tokens(in: text), text.utf8.contains(where: { $0 != 0x20 }) else {
        return
    }
    guard text.utf8.count(where: ",;".utf8.contains) < StructuredDictionary.separatorsMax else { return }
    tokens["train-ai"] = "n"
    precondition(StructuredDictionary.tokens(in: text + ", train-ai=n") == tokens)
}

/// `reservesEverything`, which lets a crawl skip a site, must be false if the rules permit this path.
private func check(_ rules: UsageRules, path: String) {
    var preferences = UsagePreferences()
    preferences.add(rules.statements(for: path[...]))
    for purpose in UsagePurpose.allCases where rules.reservesEverything(for: purpose) {
        precondition(preferences.reservation(against: [purpose]) != nil)
    }
}
