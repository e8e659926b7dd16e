import MocraFastPath

/// Finds the whole samples in a shard that an earlier process has written.
struct TarScan {
    /// The end of the last whole sample.
    private(set) var end: Int
    private let file: ExistingFile

    /// - Parameters:
    ///   - start: Where a sample begins.
    ///   - synced: How much of the file is known to be on disk. A later sample may be torn by a power cut, so
    ///     its hash is checked. Nil if nothing is known, and nothing may be cut.
    ///   - visit: Gets the name and the hash of each body.
    ///
    /// Errors: `refused` if the file has anything that cutting it at `end` must not destroy.
    init(
        _ file: ExistingFile, from start: Int = 0, synced: Int?,
        visit: (String, ContentHash) -> Void = { _, _ in }
    ) throws(SinkError) {
        self.file = file
        end = start
        while true {
            let block = try self.block(at: end)
            guard block.contains(where: { $0 != 0 }) else { break }
            guard let body = TarHeader(block), Self.isOwn(body.name) else {
                throw .foreign(file.path, after: end)
            }
            let mayBeTorn = end >= synced ?? .max
            var found = try metadata(after: body)
            if mayBeTorn, let stated = found?.0, try self.hash(of: body) != stated { found = nil }
            guard let (hash, next) = found else {
                guard mayBeTorn else { throw .foreign(file.path, after: end) }
                return
            }
            visit(body.name, hash)
            end = next
        }
        // Two blocks of zeros end an archive, and another one may have been appended to it.
        let follows = try block(at: end + 2 * TarHeader.blockBytes)
        let isAppended = TarHeader.isAnyHeader(follows) && !Self.isOwn(TarHeader(follows)?.name ?? "")
        let isEnded = try block(at: end + TarHeader.blockBytes).allSatisfy { $0 == 0 }
        guard end >= synced ?? 0, !(isEnded && isAppended) else { throw .foreign(file.path, after: end) }
    }

    private static func isOwn(_ name: String) -> Bool {
        name.utf8.count > 33 && name.prefix(32).allSatisfy(\.isHexDigit)
    }

    private func block(at offset: Int) throws(SinkError) -> [UInt8] {
        try file.read(offset..<offset + TarHeader.blockBytes)
    }

    /// The hash that the metadata after a body has, and the sample's end. Nil if it is incomplete.
    private func metadata(after body: TarHeader) throws(SinkError) -> (ContentHash, Int)? {
        let start = end + body.memberBytes
        guard start < file.size, let header = TarHeader(try block(at: start)), header.size <= 1 << 20,
            header.name == body.name.prefix(while: { $0 != "." }) + TarSample.metadataSuffix,
            start + header.memberBytes <= file.size
        else { return nil }
        let json = try file.read(start + TarHeader.blockBytes..<start + TarHeader.blockBytes + header.size)
        // A sector that was never written reads as zeros, which JSON does not have.
        guard json.starts(with: TarSample.hashPrefix), !json.contains(0) else { return nil }
        let digits = String(decoding: json.dropFirst(TarSample.hashPrefix.count).prefix(64), as: UTF8.self)
        return ContentHash(digits).map { ($0, start + header.memberBytes) }
    }

    private func hash(of body: TarHeader) throws(SinkError) -> ContentHash {
        var hasher = ContentHasher()
        let start = end + TarHeader.blockBytes
        for offset in stride(from: start, to: start + body.size, by: 1 << 20) {
            let piece = try file.read(offset..<min(offset + (1 << 20), start + body.size))
            hasher.update(piece.span)
        }
        return hasher.finish()
    }
}
