import MocraFastPath

/// Turns `[text](URL)` into `[text](file.md "URL")` and back. The title keeps what the page said.
enum LocalLinks {
    private static let opening: [UInt8] = Array("](".utf8)
    private static let fence: [UInt8] = Array("```".utf8)

    /// - Parameters:
    ///   - folder: That of the file itself. Like the result of `path`, it is relative to the root.
    ///   - path: The file of a URL, if it has one.
    static func adding(to file: [UInt8], in folder: [String], _ path: (WebURL) -> String?) -> [UInt8] {
        replacingDestinations(in: file) { destination in
            let href: String = destination.replacing("\\", with: "").replacing("&amp;", with: "&")
            guard isURL(destination[...]), !destination.contains(where: { $0 == " " || $0 == "\"" }),
                let url = try? WebURL(href), let target = path(url)?.split(separator: "/")
            else { return nil }
            let shared: Int = zip(folder, target.dropLast()).prefix { $0 == $1 }.count
            let parts: [String] = folder[shared...].map { _ in ".." } + target[shared...].map(encoded)
            return parts.joined(separator: "/") + destination.drop { $0 != "#" } + " \"\(destination)\""
        }
    }

    static func removing(from file: [UInt8]) -> [UInt8] {
        replacingDestinations(in: file) { destination in
            let parts: [Substring] = destination.split(separator: "\"", omittingEmptySubsequences: false)
            guard parts.count == 3, parts[2].isEmpty, isURL(parts[1]), !isURL(parts[0]),
                parts[0].dropLast().prefix(while: { $0 != "#" }).hasSuffix(".md")
            else { return nil }
            return String(parts[1])
        }
    }

    private static func isURL(_ text: Substring) -> Bool {
        text.hasPrefix("http://") || text.hasPrefix("https://")
    }

    private static func encoded(_ name: Substring) -> String {
        name.utf8.map { byte in
            let isPlain: Bool = ASCII.isLetter(byte) || ASCII.isDigit(byte) || "-._~".utf8.contains(byte)
            return isPlain
                ? String(Unicode.Scalar(byte))
                : "%" + String(0x100 + Int(byte), radix: 16, uppercase: true).dropFirst()
        }.joined()
    }

    /// Offers `replace` what stands between the parentheses of each inline link outside code.
    private static func replacingDestinations(in file: [UInt8], _ replace: (String) -> String?) -> [UInt8] {
        var result: [UInt8] = []
        var fenceLength: Int = 0
        for line in file.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) {
            let start = line.drop { " >-.".utf8.contains($0) || ASCII.isDigit($0) }
            let ticks: Int = start.prefix { $0 == UInt8(ascii: "`") }.count
            if fenceLength > 0 {
                if ticks >= fenceLength { fenceLength = 0 }
                result += line
            } else if start.starts(with: fence), !start.dropFirst(ticks).contains(UInt8(ascii: "`")) {
                fenceLength = ticks
                result += line
            } else {
                append(line, to: &result, replace)
            }
            result.append(UInt8(ascii: "\n"))
        }
        return result.dropLast()
    }

    private static func append(
        _ line: ArraySlice<UInt8>, to result: inout [UInt8], _ replace: (String) -> String?
    ) {
        var rest: ArraySlice<UInt8> = line
        var isCode: Bool = false
        while let byte = rest.first {
            var length: Int = byte == UInt8(ascii: "\\") && !isCode ? 2 : 1
            if byte == UInt8(ascii: "`") {
                isCode.toggle()
                length = rest.prefix { $0 == byte }.count
            } else if !isCode, rest.starts(with: opening) {
                let inside: ArraySlice<UInt8> = destination(in: rest.dropFirst(opening.count))
                length = opening.count + inside.count
                if let new = replace(String(decoding: inside, as: UTF8.self)) {
                    result += opening + new.utf8
                    rest = rest.dropFirst(length)
                    continue
                }
            }
            result += rest.prefix(length)
            rest = rest.dropFirst(length)
        }
    }

    /// The text up to the parenthesis that closes the link.
    private static func destination(in text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var (depth, isEscaped): (Int, Bool) = (0, false)
        return text.prefix { byte in
            if exchange(&isEscaped, with: false) { return true }
            isEscaped = byte == UInt8(ascii: "\\")
            depth += byte == UInt8(ascii: "(") ? 1 : byte == UInt8(ascii: ")") ? -1 : 0
            return depth >= 0
        }
    }
}

extension Note<String> {
    /// The module's `--markdown-dir`, if the links between its files are to point to them.
    static let linkedFolder: Note = Note()
}
