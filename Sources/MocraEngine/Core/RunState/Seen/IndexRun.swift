import MocraFastPath

/// A sorted part of a `LogIndex`, for one range of hashes. An *entry* has a URL's hash in its upper 32 bits,
/// and the number of its log row in the lower ones.
///
/// ```
/// page of entries: bytes per row number (1 byte) | entries, each: hash (4 bytes) | row number
/// page of the filter: up to 128 blocks of 64 bytes. A hash sets seven bits in one block.
/// ```
/// Numbers are big-endian. The pages divide the range evenly, so a hash alone selects its page.
struct IndexRun {
    /// Each level divides a range of hashes into four.
    static let depthMax: Int = 8
    private static let pageEntries: Int = 768
    private static let pageBlocks: Int = 128
    /// About one in 200 new URLs passes a filter.
    private static let filterBitsPerEntry: Int = 12

    let number: UInt32
    /// Its hashes begin with the `2 * depth` bits of `prefix`.
    let depth: Int
    let prefix: UInt32
    let count: Int

    var rowCount: Int { entryPages + filterPages }

    private var entryPages: Int { (count + Self.pageEntries - 1) / Self.pageEntries }
    /// Reading a single page of entries is no slower than reading a filter.
    private var blocks: Int { entryPages == 1 ? 0 : count * Self.filterBitsPerEntry / 512 }
    private var filterPages: Int { (blocks + Self.pageBlocks - 1) / Self.pageBlocks }

    /// A bijection in which every input bit affects every output bit. It is part of the stored format.
    static func mix(_ value: UInt64) -> UInt64 {
        var word = (value ^ value >> 32) &* 0x9E37_79B9_7F4A_7C15
        word = (word ^ word >> 29) &* 0xD6E8_FEB8_6659_FD93
        return word ^ word >> 32
    }

    static func prefix(of hash: UInt32, depth: Int) -> UInt32 {
        UInt32(truncatingIfNeeded: UInt64(hash) &>> (32 - 2 * depth))
    }

    // MARK: Reading

    /// Appends the numbers of the log rows that have a URL with this hash.
    func find(_ hash: UInt32, host: UInt64, _ rows: SealedRows, into found: inout [UInt32]) throws(StoreError)
    {
        if blocks > 0 {
            let block = position(of: hash, among: blocks)
            let filter = try rows.value(key(host, .filter, block / Self.pageBlocks))
            let start = block % Self.pageBlocks * 64
            guard start + 64 <= filter.count else { throw rows.corrupt("a filter is too short") }
            var passes: UInt8 = 1
            Self.forEachBit(of: hash) { byte, bit in passes &= filter[start + byte] &>> bit }
            guard passes == 1 else { return }
        }
        let page = try EntryPage(
            key(host, .entries, position(of: hash, among: entryPages)), rows, evicts: entryPages <= 8)
        var range = 0..<page.count
        while !range.isEmpty {
            let middle = (range.lowerBound + range.upperBound) / 2
            range = page[middle] >> 32 < hash ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        for index in range.lowerBound..<page.count {
            guard page[index] >> 32 == hash else { return }
            found.append(UInt32(truncatingIfNeeded: page[index]))
        }
    }

    // MARK: Writing

    /// - Parameter entries: `count` sorted entries of its range.
    func write(_ entries: ArraySlice<UInt64>, host: UInt64, _ rows: SealedRows, _ batch: inout StoreBatch) {
        let rowBits = entries.reduce(1) { $0 | UInt32(truncatingIfNeeded: $1) }
        let width = 4 - rowBits.leadingZeroBitCount / 8
        var rest = entries
        for page in 0..<entryPages {
            let own = rest.prefix { position(of: UInt32($0 >> 32), among: entryPages) == page }
            rest = rest.dropFirst(own.count)
            rows.put(key(host, .entries, page), EntryPage.bytes(of: own, width: width), &batch)
        }
        let blocks = blocks
        guard blocks > 0 else { return }
        var filter = [UInt8](repeating: 0, count: blocks * 64)
        for entry in entries {
            let start = position(of: UInt32(entry >> 32), among: blocks) * 64
            Self.forEachBit(of: UInt32(entry >> 32)) { byte, bit in filter[start + byte] |= 1 &<< bit }
        }
        for page in 0..<filterPages {
            let bytes = filter.dropFirst(page * Self.pageBlocks * 64).prefix(Self.pageBlocks * 64)
            rows.put(key(host, .filter, page), Array(bytes), &batch)
        }
    }

    /// Appends its entries to `entries`, and deletes its pages.
    func drain(into entries: inout [UInt64], host: UInt64, _ rows: SealedRows, _ batch: inout StoreBatch)
        throws(StoreError)
    {
        for number in 0..<entryPages {
            let page = try EntryPage(key(host, .entries, number), rows, evicts: false)
            for index in 0..<page.count { entries.append(page[index]) }
            rows.delete(key(host, .entries, number), &batch)
        }
        for number in 0..<filterPages { rows.delete(key(host, .filter, number), &batch) }
    }

    // MARK: Helpers

    private func key(_ host: UInt64, _ kind: SealedRows.Kind, _ page: Int) -> SealedRows.Key {
        SealedRows.Key(host: host, kind: kind, run: number, number: UInt32(page))
    }

    private func position(of hash: UInt32, among parts: Int) -> Int {
        (Int(hash &<< (2 * depth)) * parts) >> 32
    }

    @inline(__always)
    private static func forEachBit(of hash: UInt32, _ visit: (_ byte: Int, _ bit: UInt8) -> Void) {
        var bits = mix(UInt64(hash))
        for _ in 0..<7 {
            visit(Int(bits >> 3 & 63), UInt8(bits & 7))
            bits >>= 9
        }
    }
}

private struct EntryPage {
    let count: Int
    private let bytes: [UInt8]
    private let width: Int

    init(_ key: SealedRows.Key, _ rows: SealedRows, evicts: Bool) throws(StoreError) {
        bytes = try rows.value(key, evicts: evicts)
        width = Int(bytes.first ?? 0)
        guard 1...4 ~= width, (bytes.count - 1).isMultiple(of: 4 + width) else {
            throw rows.corrupt("a page of the index is malformed")
        }
        count = (bytes.count - 1) / (4 + width)
    }

    subscript(index: Int) -> UInt64 {
        let start = 1 + index * (4 + width)
        let hash = unsafe bytes.span.bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt32.self)
        let end = unsafe bytes.span.bytes.unsafeLoadUnaligned(fromByteOffset: start + width, as: UInt32.self)
        let row = UInt32(bigEndian: end) & (UInt32.max &>> (32 - 8 * width))
        return UInt64(UInt32(bigEndian: hash)) << 32 | UInt64(row)
    }

    static func bytes(of entries: ArraySlice<UInt64>, width: Int) -> [UInt8] {
        var bytes = [UInt8](repeating: UInt8(width), count: 1 + entries.count * (4 + width) + 4)
        unsafe bytes.withUnsafeMutableBytes { buffer in
            for (index, entry) in entries.enumerated() {
                let packed = entry & 0xFFFF_FFFF_0000_0000 | (entry & 0xFFFF_FFFF) &<< (32 - 8 * width)
                unsafe buffer.storeBytes(
                    of: packed.bigEndian, toByteOffset: 1 + index * (4 + width), as: UInt64.self)
            }
        }
        bytes.removeLast(4)
        return bytes
    }
}
