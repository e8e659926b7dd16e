/// Reads a script whose only effect is to assign a literal address to `location`.
enum LocationScript {
    private static let bytesMax: Int = 16 << 10
    /// What may precede the statement, without white space.
    private static let wrappers: [String] = [
        "javascript:", "window.", "document.", "top.", "self.", "parent.", "onload=", "setTimeout(",
        "function(){", "()=>", "{",
    ]
    private static let statements: Set<Substring> = [
        "location=", "location.href=", "location.replace(", "location.assign(",
    ]

    /// Nil for any other script, such as one with a condition.
    static func location(in script: String, secondsMax: Int) -> String? {
        guard script.utf8.count <= bytesMax else { return nil }
        let lines = script.split(whereSeparator: \.isNewline).map { $0.drop(while: \.isWhitespace) }
        let code = lines.filter { !$0.hasPrefix("//") && $0 != "<!--" && $0 != "-->" }.joined()
        guard let quote = code.first(where: { $0 == "\"" || $0 == "'" }),
            case let parts = code.split(separator: quote, omittingEmptySubsequences: false), parts.count == 3
        else { return nil }
        var head = parts[0].filter { !$0.isWhitespace }[...]
        while let wrapper = wrappers.first(where: head.hasPrefix) { head = head.dropFirst(wrapper.count) }
        let delayMs = parts[2].filter { !$0.isWhitespace && !");},".contains($0) }
        let location = parts[1].replacing("\\/", with: "/")
        guard statements.contains(head), !location.contains("\\"),
            delayMs.isEmpty || UInt(delayMs) ?? .max <= secondsMax * 1_000
        else { return nil }
        return String(location)
    }
}
