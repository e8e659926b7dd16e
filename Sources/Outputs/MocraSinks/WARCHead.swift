import MocraFastPath

/// The parsed header of a WARC record.
struct WARCHead {
    /// The fields that begin most headers, and occur only once in each.
    private static let singleNames: Set<String> = [
        "warc-type", "warc-record-id", "warc-date", "warc-target-uri",
    ]

    /// All but `Content-Length`.
    private(set) var fields: [(name: String, value: String)] = []
    private(set) var length: Int = 0
    /// Why the record cannot be read.
    private(set) var problem: String?

    /// - Parameter bytes: From the version line to the blank line.
    init(_ bytes: ArraySlice<UInt8>) {
        let lines = bytes.split(separator: 0x0A)
        // After a cut, another archive may follow in the middle of any line.
        var isCut: Bool = lines.first.map { Self.hasVersion($0.dropFirst()) } ?? false
        for line in lines.dropFirst() {
            if line.first == 0x20 || line.first == 0x09, !fields.isEmpty {
                fields[fields.count - 1].value += " " + HTTPHead.text(line)
            } else if let colon = line.firstIndex(of: UInt8(ascii: ":")) {
                fields.append((HTTPHead.text(line[..<colon]), HTTPHead.text(line[(colon + 1)...])))
            } else if Self.hasVersion(line) {
                isCut = true
            }
        }
        var isRepeated = false
        var seen: Set<String> = []
        var lengths: [String] = []
        fields = fields.filter { field in
            let name = field.name.lowercased()
            if Self.singleNames.contains(name), !seen.insert(name).inserted { isRepeated = true }
            if name == "content-length" { lengths.append(field.value) }
            return name != "content-length"
        }
        if isCut || isRepeated && Self.hasVersion(bytes.dropFirst()) {
            problem = "the record header is cut off by another record"
        } else if lengths.count == 1, lengths[0].utf8.allSatisfy(ASCII.isDigit), let length = Int(lengths[0])
        {
            self.length = length
        } else {
            problem = "the record needs exactly one numeric Content-Length"
        }
    }

    private static func hasVersion(_ bytes: ArraySlice<UInt8>) -> Bool {
        bytes.span.contains(ignoringCase: "warc/")
    }
}
