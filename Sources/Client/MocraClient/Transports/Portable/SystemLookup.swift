#if Portable
#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// The blocking calls of a lookup.
enum SystemLookup {
    static func addresses(of name: String, searches: Bool) throws(FetchError) -> [String] {
        // A final dot turns the search domains off, but glibc then misses the name in the hosts file.
        let query: String = searches || name.hasSuffix(".") || isInHostsFile(name) ? name : name + "."
        var hints = unsafe addrinfo()
        unsafe hints.ai_protocol = CInt(IPPROTO_TCP)
        var list: UnsafeMutablePointer<addrinfo>?
        let code: CInt = unsafe getaddrinfo(query, nil, &hints, &list)
        guard code == 0, let first = unsafe list else {
            if code == EAI_NONAME {
                throw .final(.dns, "DNS_NAME", "the host name does not exist: check its spelling")
            }
            let reason = unsafe String(cString: gai_strerror(code))
            throw .transient(.dns, "DNS_FAILED", "the DNS lookup failed: \(reason)")
        }
        defer { unsafe freeaddrinfo(first) }
        var addresses: [String] = []
        while let entry = unsafe list?.pointee {
            var text = [CChar](repeating: 0, count: 128)
            if unsafe getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, 127, nil, 0, NI_NUMERICHOST) == 0 {
                let address = String(
                    decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
                // With a zone, AsyncHTTPClient would take the address for a name.
                if !address.contains("%"), !addresses.contains(address) { addresses.append(address) }
            }
            unsafe list = entry.ai_next
        }
        return addresses
    }

    private static func isInHostsFile(_ name: String) -> Bool {
        let descriptor: CInt = unsafe open("/etc/hosts", O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var text: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16 << 10)
        while case let count = unsafe read(descriptor, &chunk, chunk.count), count > 0 {
            text += chunk.prefix(count).map(\.lowercasedASCII)
        }
        return text.split(separator: 0x0A).contains { line in
            line.prefix { $0 != UInt8(ascii: "#") }.split { $0 <= 0x20 }.contains {
                $0.elementsEqual(name.utf8)
            }
        }
    }
}
#endif
