import CPSL
import Glibc
import Synchronization

/// The process's public suffix list, which is libpsl's own until `use` replaces it.
///
/// Parsing a whole list costs more than fetching a page. A rule applies only under its own top-level domain,
/// so the rules are divided into parts by that, and a part is parsed when a lookup first needs it.
///
/// Isolation: any thread. Lookups take no lock, so a parsed part is never freed.
package enum PublicSuffixes {
    private struct List {
        let text: [UInt8]
        let digest: UInt64
    }

    private struct Part {
        /// The rules, as a list of their own. libpsl refuses an empty file.
        var text: [UInt8] = Array("//\n".utf8)
        var address: UInt?
    }

    private struct State {
        /// Nil once it has been called.
        var source: (@Sendable () -> [UInt8]?)?
        private var list: List?
        /// The parts of each list that has had a lookup, by its digest.
        var parts: [UInt64: [Part]] = [:]

        /// Nil for libpsl's own.
        mutating func load() -> List? {
            if let source = source.take() {
                list = source().map { text in List(text: text, digest: URLFingerprint(text.span).low) }
            }
            return list
        }
    }

    private static let partCount: Int = 64
    /// The address of each part. Zero until its first lookup after `use`.
    nonisolated(unsafe) private static let addresses: UnsafeMutablePointer<Atomic<UInt>> = {
        let addresses = UnsafeMutablePointer<Atomic<UInt>>.allocate(capacity: partCount)
        for number in 0..<partCount { unsafe (addresses + number).initialize(to: Atomic(0)) }
        return unsafe addresses
    }()
    private static let state: Mutex<State> = Mutex(State())

    /// When libpsl's own list was published. Units: seconds since 1970.
    package static var builtInTime: Int { psl_builtin_file_time() }

    /// Identifies the list in use. Nil for libpsl's own.
    package static var digest: UInt64? { state.withLock { $0.load()?.digest } }

    /// - Parameter source: Returns the list's text, or nil for libpsl's own. The next lookup calls it.
    package static func use(_ source: @escaping @Sendable () -> [UInt8]?) {
        state.withLock { state in
            state.source = source
            for number in 0..<partCount { unsafe addresses[number].store(0, ordering: .releasing) }
        }
    }

    /// How many bytes at the end of `host` are its registrable domain.
    static func registrableLength(_ host: Substring) -> Int? {
        let count: Int = host.utf8.count
        return unsafe host.withCString { text in
            let name = unsafe UnsafeRawBufferPointer(start: text, count: count)
            guard let list = unsafe OpaquePointer(bitPattern: resolve(partNumber(of: name))),
                let found = unsafe psl_registrable_domain(list, text)
            else { return nil }
            return unsafe count - (found - text)
        }
    }

    /// The part for a host or a rule, by the first two bytes of its last label.
    private static func partNumber(of name: UnsafeRawBufferPointer) -> Int {
        var (start, isASCII) = (name.count, true)
        while start > 0, unsafe name[start - 1] != UInt8(ascii: ".") {
            start -= 1
            if unsafe name[start] >= 0x80 { isASCII = false }
        }
        guard name.count - start >= 2 else { return 0 }
        // The list has in Unicode what a host has in Punycode, which begins with "xn--".
        let first: UInt8 = isASCII ? unsafe name[start] : UInt8(ascii: "x")
        let second: UInt8 = isASCII ? unsafe name[start + 1] : UInt8(ascii: "n")
        return (Int(first) * 27 + Int(second)) % partCount
    }

    private static func divide(_ text: [UInt8]) -> [Part] {
        var parts = [Part](repeating: Part(), count: partCount)
        unsafe text.withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress else { return }
            var start: Int = 0
            while start < bytes.count {
                let feed = unsafe memchr(base + start, 0x0A, bytes.count - start)
                let end: Int = unsafe feed.map { unsafe UnsafeRawPointer($0) - base } ?? bytes.count
                defer { start = end + 1 }
                if unsafe start == end || bytes[start] == UInt8(ascii: "/") { continue }
                // A rule ends at the first white space.
                let rule = unsafe bytes[start..<end].drop(while: isSpace).prefix { !isSpace($0) }
                let name = unsafe UnsafeRawBufferPointer(rebasing: rule)
                let number: Int = unsafe partNumber(of: name)
                unsafe parts[number].text.append(contentsOf: name.assumingMemoryBound(to: UInt8.self))
                parts[number].text.append(0x0A)
            }
        }
        return parts
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte <= 0x20 }

    private static func resolve(_ number: Int) -> UInt {
        if case let known = unsafe addresses[number].load(ordering: .acquiring), known != 0 { return known }
        return state.withLock { state in
            var address = unsafe UInt(bitPattern: psl_builtin())
            if let list = state.load() {
                var parts: [Part] = state.parts[list.digest] ?? divide(list.text)
                address = parts[number].address ?? parse(parts[number].text)
                parts[number].address = address
                state.parts[list.digest] = parts
            }
            unsafe addresses[number].store(address, ordering: .releasing)
            return address
        }
    }

    private static func parse(_ text: [UInt8]) -> UInt {
        var text = text
        return unsafe text.withUnsafeMutableBytes { bytes in
            guard let file = unsafe fmemopen(bytes.baseAddress, bytes.count, "r"),
                let list = unsafe psl_load_fp(file)
            else { preconditionFailure("there is no memory for the public suffix list") }
            unsafe fclose(file)
            return UInt(bitPattern: list)
        }
    }
}
