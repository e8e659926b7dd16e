import Glibc
import MocraFastPath

/// A set of domains, each of which stands for its subdomains too. Memory: 8 bytes per domain.
///
/// A file has one domain per line, or is a hosts file. `#` starts a comment.
struct BlockList: Sendable {
    struct Failure: Error, Sendable, CustomStringConvertible {
        let description: String
    }

    private static let chunkBytes: Int = 1 << 20

    /// Sorted.
    private var hashes: [UInt64] = []

    init(path: String) throws(Failure) {
        var (offset, number) = (0, 0)
        let file = try Self.access(path) { () throws(FileDescriptor.Failure) in
            try FileDescriptor(path, flags: O_RDONLY | O_NONBLOCK)
        }
        while true {
            let chunk = try Self.access(path) { () throws(FileDescriptor.Failure) in
                try file.read(from: offset, bytesMax: Self.chunkBytes)
            }
            let isLast = chunk.count < Self.chunkBytes
            var start = offset == 0 ? try Self.textStart(of: chunk, path) : 0
            for end in start..<(chunk.count + (isLast ? 1 : 0)) {
                guard end == chunk.count || chunk[end] == 0x0A || chunk[end] == 0x0D else { continue }
                guard add(line: chunk[start..<end]) else {
                    let text = String(decoding: chunk[start..<end].prefix(80), as: UTF8.self)
                    throw Failure(
                        description:
                            "\(path), line \(number + 1): \(text.debugDescription) is neither a domain"
                            + " such as example.org nor a hosts entry such as 0.0.0.0 example.org")
                }
                if end < chunk.count, chunk[end] == 0x0A { number += 1 }
                start = end + 1
            }
            if isLast { break }
            guard start > 0 else {
                throw Failure(description: "\(path), line \(number + 1): longer than 1 MiB")
            }
            offset += start
        }
        hashes.sort()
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

    /// Returns false if the line is neither empty nor an entry.
    private mutating func add(line: ArraySlice<UInt8>) -> Bool {
        let words = line.prefix { $0 != UInt8(ascii: "#") }.split { $0 == 0x20 || $0 == 0x09 }
        guard words.count > 1 else { return words.first.map { add(domain: $0) } ?? true }
        let address = String(decoding: words[0].prefix { $0 != UInt8(ascii: "%") }, as: UTF8.self)
        let isAddress = address == "0" || address == "0.0.0.0" || InternetAddress(address) != nil
        // A hosts file also has names such as localhost, which are not meant as blocks.
        return isAddress && words.dropFirst().allSatisfy { !$0.contains(0x2E) || add(domain: $0) }
    }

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
            let url = try? WebURL("http://\(String(decoding: name, as: UTF8.self))/"), url.port == nil,
            url.path == "/"
        else { return false }
        hashes.append(url.host.stableHash)
        return true
    }

    /// Skips a byte order mark, and refuses what is not UTF-8 text.
    private static func textStart(of chunk: [UInt8], _ path: String) throws(Failure) -> Int {
        let isGzip = chunk.starts(with: [0x1F, 0x8B])
        guard !isGzip, !chunk.prefix(512).contains(0) else {
            let remedy = isGzip ? "decompress it" : "if it is UTF-16, save it as UTF-8"
            throw Failure(description: "\(path) is not UTF-8 text: \(remedy)")
        }
        return chunk.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0
    }

    private static func access<Value>(_ path: String, _ body: () throws(FileDescriptor.Failure) -> Value)
        throws(Failure) -> Value
    {
        do throws(FileDescriptor.Failure) {
            return try body()
        } catch {
            throw Failure(
                description: "\(path) cannot be read: \(error.reason); restore it, or create it empty")
        }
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
