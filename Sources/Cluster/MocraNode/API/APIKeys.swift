import Foundation
import MocraEngine
import MocraFastPath

/// The sender of an API request.
struct APICaller: Sendable, Equatable {
    enum Role: String, Sendable {
        case read, write
        /// As `write`, and may also submit jobs.
        case jobs
    }

    /// Nil: no key was given.
    var role: Role?
    /// Its name in logs: a prefix of its key's hash, or its address.
    var name: String
    var accounts: AccountScope = .all
}

/// The format of an API key file, which both the node and its client commands read.
package enum APIKeyFile {
    /// The lines that are neither empty nor comments, with their numbers from 1.
    package static func lines(_ text: String) -> [(number: Int, words: [Substring])] {
        zip(1..., text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline))
            .map { ($0, Array($1.split(whereSeparator: \.isWhitespace).prefix { $0.first != "#" })) }
            .filter { !$0.words.isEmpty }
    }
}

/// The API's keys. They are never logged, and are compared in constant time.
struct APIKeys: Sendable, Equatable {
    private struct Key: Sendable, Equatable {
        let bytes: [UInt8]
        let role: APICaller.Role
        let name: String
        let accounts: AccountScope
    }

    /// The result of checking a key.
    enum Verdict: Sendable, Equatable {
        case caller(APICaller)
        case wrong
        /// The node has no keys configured.
        case noneKnown
    }

    private static let accountsOption = "accounts="

    private let keys: [Key]
    /// Set if the key file is world-readable.
    let warning: String?

    /// Errors: `keys` if the file is unreadable, is empty or has an invalid line.
    init(_ configuration: APIConfiguration) throws(NodeError) {
        var keys: [Key] = []
        if let key = configuration.apiKey { keys.append(Self.key(key, .write, .all)) }
        guard let path = configuration.apiKeyFile else {
            (self.keys, warning) = (keys, nil)
            return
        }
        let file: TextFile
        do throws(TextFileError) {
            file = try TextFile(path: path)
        } catch {
            throw .keys(path: path, reason: error.reason)
        }
        var scopes = Dictionary(uniqueKeysWithValues: keys.map { ($0.bytes, $0.accounts) })
        for (number, words) in APIKeyFile.lines(file.text) {
            guard let key = Self.key(words[...]) else {
                throw .keys(
                    path: path,
                    reason: "line \(number): accepted: a key, optionally followed by read, write or jobs,"
                        + " and by accounts=NAME,NAME")
            }
            guard scopes.updateValue(key.accounts, forKey: key.bytes) ?? key.accounts == key.accounts else {
                throw .keys(path: path, reason: "line \(number): the key is also listed with other accounts")
            }
            keys.append(key)
        }
        guard !keys.isEmpty else { throw .keys(path: path, reason: "the file contains no keys") }
        self.keys = keys
        let attributes = try? FileManager.default.attributesOfItem(
            atPath: URL(fileURLWithPath: path).resolvingSymlinksInPath().path)
        let mode = (attributes?[.posixPermissions] as? NSNumber)?.intValue ?? 0
        warning =
            mode & 0o007 == 0
            ? nil : "the API key file \(path) is world-readable: run chmod 600 \(path)"
    }

    /// Reads `KEY [read|write|jobs] [accounts=NAME,NAME]`.
    private static func key(_ line: ArraySlice<Substring>) -> Key? {
        var (words, accounts) = (line, AccountScope.all)
        if let last = words.last, last.hasPrefix(accountsOption) {
            let names = last.dropFirst(accountsOption.count).split(
                separator: ",", omittingEmptySubsequences: false)
            // Other files take a final * as a wildcard, which it would not be here.
            guard names.allSatisfy({ 1...APIBody.textMax ~= $0.unicodeScalars.count && !$0.contains("*") })
            else { return nil }
            accounts = AccountScope(names: Set(names.map { String($0) }).sorted())
            words = words.dropLast()
        }
        guard let text = words.popFirst(), words.count <= 1,
            let role = APICaller.Role(rawValue: String(words.first ?? "write"))
        else { return nil }
        return key(String(text), role, accounts)
    }

    private static func key(_ text: String, _ role: APICaller.Role, _ accounts: AccountScope) -> Key {
        let bytes = Array(text.utf8)
        let hash = "\(ContentHash(of: bytes.span))"
        return Key(bytes: bytes, role: role, name: "key-" + hash.prefix(8), accounts: accounts)
    }

    /// Compares against all keys, so that the time does not reveal which one matched.
    func verdict(on given: String) -> Verdict {
        guard !keys.isEmpty else { return .noneKnown }
        let bytes = Array(given.utf8)
        var found: Key?
        for key in keys where Self.isEqual(key.bytes, bytes) { found = key }
        return found.map { .caller(APICaller(role: $0.role, name: $0.name, accounts: $0.accounts)) } ?? .wrong
    }

    /// A constant-time comparison: its time depends only on the length of `given`.
    private static func isEqual(_ known: [UInt8], _ given: [UInt8]) -> Bool {
        var difference = known.count ^ given.count
        for index in given.indices { difference |= Int(known[index % known.count] ^ given[index]) }
        return difference == 0
    }
}
