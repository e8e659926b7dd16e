import CPSL
import Glibc
import Synchronization

/// The process's public suffix list, which is libpsl's own until `use` replaces it.
///
/// Isolation: any thread. Lookups take no lock, so a parsed list is never freed.
package enum PublicSuffixes {
    private struct State {
        var source: @Sendable () -> [UInt8]? = { nil }
        /// The address of each parsed list, by the hash of its text.
        var parsed: [UInt64: UInt] = [:]
    }

    private static let state: Mutex<State> = Mutex(State())
    /// Zero until the first lookup after `use`.
    private static let address: Atomic<UInt> = Atomic(0)

    /// When libpsl's own list was published. Units: seconds since 1970.
    package static var builtInTime: Int { psl_builtin_file_time() }

    /// Identifies the list in use. Nil for libpsl's own.
    package static var digest: UInt64? {
        let current = resolve()
        return state.withLock { state in state.parsed.first { $0.value == current }?.key }
    }

    /// - Parameter source: Returns the list's text, or nil for libpsl's own. The next lookup calls it.
    package static func use(_ source: @escaping @Sendable () -> [UInt8]?) {
        state.withLock { state in
            state.source = source
            address.store(0, ordering: .releasing)
        }
    }

    /// How many bytes at the end of `host` are its registrable domain.
    static func registrableLength(_ host: Substring) -> Int? {
        guard let list = unsafe OpaquePointer(bitPattern: resolve()) else { return nil }
        return unsafe host.withCString { text in
            guard let found = unsafe psl_registrable_domain(list, text) else { return nil }
            return unsafe host.utf8.count - (found - text)
        }
    }

    private static func resolve() -> UInt {
        if case let known = address.load(ordering: .acquiring), known != 0 { return known }
        return state.withLock { state in
            var list = unsafe UInt(bitPattern: psl_builtin())
            if let text = state.source() {
                let hash = URLFingerprint(text.span).low
                list = state.parsed[hash] ?? parse(text)
                state.parsed[hash] = list
            }
            address.store(list, ordering: .releasing)
            return list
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
