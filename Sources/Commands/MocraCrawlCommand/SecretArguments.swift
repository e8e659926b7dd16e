internal import MocraEngine

/// Overwrites the secrets in the process's arguments, which every user of the machine can read.
enum SecretArguments {
    /// The options that may have a secret, each with the character after which it begins.
    private static let options: [String: Character?] = [
        "--header": ":", "-H": ":", "--cookie": "=", "--spider-arg": "=", "-a": "=", "--spider-setting": "=",
        "-s": "=", "--proxy": nil, "-d": nil, "--body": nil, "--meta": nil, "--cb-kwargs": nil,
        "--input": nil,
    ]

    /// `CommandLine.arguments` keeps the values.
    static func hide() {
        let words: [String] = CommandLine.arguments
        for index in words.indices.dropFirst() {
            guard let start = secretStart(in: words[index], after: words[index - 1]),
                let memory = unsafe CommandLine.unsafeArgv[index]
            else { continue }
            // Repaired UTF-8 is never shorter than the bytes, so they end first.
            var offset: Int = 0
            while unsafe memory[offset] != 0 {
                if offset >= start { unsafe memory[offset] = CChar(UInt8(ascii: "*")) }
                offset += 1
            }
        }
    }

    /// The offset of the first byte to overwrite, if there is any.
    static func secretStart(in word: String, after previous: String) -> Int? {
        func start(of value: Substring, _ separator: Character?) -> Int {
            let first = separator.flatMap(value.firstIndex).map(value.index(after:)) ?? value.startIndex
            return word.utf8.distance(from: word.startIndex, to: first)
        }
        if let separator = options[previous] { return start(of: word[...], separator) }
        let name: Substring = word.prefix(word.hasPrefix("--") ? word.prefix { $0 != "=" }.count : 2)
        if name != word, let separator = options[String(name)] {
            return start(of: word[name.endIndex...].drop { $0 == "=" }, separator)
        }
        // A URL's password or token, or a setting with such a name.
        guard word.utf8.contains(where: { $0 == UInt8(ascii: "@") || $0 == UInt8(ascii: "=") }) else {
            return nil
        }
        let masked: String = Redaction.text(word)
        return masked == word ? nil : zip(word.utf8, masked.utf8).prefix { $0 == $1 }.count { _ in true }
    }
}
