import Glibc
import MocraFastPath

/// A set of domains, each of which stands for its subdomains too. Memory: 8 bytes per domain.
///
/// A file is decompressed and decoded like a seed list. `BlockListLine` has its syntax.
package struct BlockList: Sendable {
    package struct Failure: Error, Sendable, CustomStringConvertible {
        package let description: String
    }

    /// Sorted.
    private var hashes: [UInt64] = []
    /// Identifies its entries.
    private(set) var digest: UInt64 = 0
    /// Describes the rules that were skipped because they do not block whole domains.
    package private(set) var skippedRules: String?
    /// False for a file with no text at all, even if it is compressed.
    private(set) var hasLines: Bool = false

    package init(path: String) throws(Failure) {
        let file = try Self.open(path)
        var malformed: String?
        var firstSkipped: String?
        var skippedCount = 0
        var isUnicode = true
        func quote(_ line: ArraySlice<UInt8>, _ number: Int) -> String {
            "\(path), line \(number): \(String(decoding: line.prefix(80), as: UTF8.self).debugDescription)"
        }
        do throws(TextFileError) {
            try file.decryptIfSealed()
            try TextReader(list: file, bytesMax: .max).forEachLine { line, number in
                if !line.allSatisfy(ASCII.isWhitespace) { hasLines = true }
                switch BlockListLine(line) {
                case .domains(let names):
                    if !names.allSatisfy({ add(domain: $0) }) { malformed = quote(line, number) }
                case .otherRule:
                    firstSkipped = firstSkipped ?? quote(line, number)
                    skippedCount += 1
                case .malformed:
                    malformed = quote(line, number)
                }
                if malformed != nil { isUnicode = String(validating: line, as: UTF8.self) != nil }
                return malformed == nil
            }
        } catch {
            throw Failure(description: "\(path): \(error.reason)")
        }
        if let malformed {
            guard isUnicode else { throw Failure(description: "\(malformed): \(TextFile.encodingProblem)") }
            throw Failure(
                description: "\(malformed) is neither a domain such as example.org, a hosts entry such as"
                    + " 0.0.0.0 example.org, nor an AdGuard or dnsmasq rule")
        }
        skippedRules = firstSkipped.map {
            "\($0) is not a block of a whole domain (\(HumanText.count(skippedCount, "rule")) skipped)"
        }
        hashes.sort()
        digest = hashes.reduce(0, &+)
    }

    var isEmpty: Bool { hashes.isEmpty }

    /// Whether the host, or a domain that it is in, is listed.
    func contains(_ host: Substring) -> Bool {
        host.domainSuffixes.contains { suffix in
            let hash = suffix.stableHash
            var (low, high) = (0, hashes.count)
            while low < high {
                let middle = (low + high) / 2
                if hashes[middle] < hash { low = middle + 1 } else { high = middle }
            }
            return low < hashes.count && hashes[low] == hash
        }
    }

    /// Returns false if the name is invalid.
    private mutating func add(domain: ArraySlice<UInt8>) -> Bool {
        var name = domain
        if name.first == UInt8(ascii: "*"), name.dropFirst().first == 0x2E { name.removeFirst() }
        if name.first == 0x2E { name.removeFirst() }
        if name.last == 0x2E { name.removeLast() }
        guard !name.isEmpty else { return false }
        let isPlain = { (byte: UInt8) in
            0x61...0x7A ~= byte || ASCII.isDigit(byte) || byte == 0x2E || byte == 0x2D || byte == 0x5F
        }
        if name.allSatisfy(isPlain) {
            hashes.append(URLFingerprint(name.span).low)
            return true
        }
        // Capitals, international names and IPv6 addresses take the form that they have in URLs.
        guard
            name.allSatisfy({ isPlain($0 | 0x20) && $0 > 0x20 || isPlain($0) || $0 >= 0x80 })
                || name.first == 0x5B,
            let url = try? WebURL("http://\(TextFile.lines(of: Array(name))[0].text)/"), url.port == nil,
            url.path == "/"
        else { return false }
        hashes.append(url.host.stableHash)
        return true
    }

    /// Refuses a pipe, which could block and cannot be read a second time.
    static func open(_ path: String, remedy: String = "restore it, or create it empty") throws(Failure)
        -> FileBytes
    {
        let descriptor = unsafe Glibc.open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else {
            let reason = FileDescriptor.Failure(errno).reason
            throw Failure(description: "\(path) cannot be read: \(reason); \(remedy)")
        }
        let file = FileBytes(descriptor: descriptor, name: path, closesDescriptor: true)
        guard lseek(descriptor, 0, SEEK_CUR) >= 0 else {
            throw Failure(description: "\(path) cannot be read again when it changes: save it as a file")
        }
        return file
    }
}

extension Substring {
    var withoutFinalDot: Substring { utf8.last == 0x2E ? dropLast() : self }

    /// A host's name without a final dot, and each domain that it is in: `a.example.org`, `example.org`,
    /// `org`.
    var domainSuffixes: some Sequence<Substring> {
        sequence(first: withoutFinalDot) { name in
            name.utf8.firstIndex(of: 0x2E).map { name[name.utf8.index(after: $0)...] }
        }
    }
}
