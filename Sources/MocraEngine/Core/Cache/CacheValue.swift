import MocraFastPath

/// A value as the cache stores and replicates it.
package struct CacheValue: Sendable, Equatable {
    let stored: [UInt8]
    /// Whether `stored` is a zstd frame.
    let isCompressed: Bool

    /// Compresses content of at least `compressingFrom` bytes, if that makes it smaller.
    package init(_ content: [UInt8], compressingFrom threshold: Int = .max) {
        var frame: [UInt8] = []
        if content.count >= threshold, var packer = FramePacker(.zstd) {
            _ = packer.pack(content.span, into: &frame)
        }
        isCompressed = !frame.isEmpty && frame.count < content.count
        stored = isCompressed ? frame : content
    }

    /// The bytes that the caller wrote; nil if the frame is corrupt.
    package var content: [UInt8]? {
        isCompressed ? Zstandard.firstFrame(of: stored.span, byteCountMax: SharedCache.valueBytesMax) : stored
    }

    init(_ row: inout RowReader) throws(RowError) {
        isCompressed = try row.cacheFlag()
        stored = try row.blob()
        guard stored.count <= SharedCache.valueBytesMax else { throw row.error("oversized value") }
    }

    func encode(to row: inout RowWriter) {
        row.byte(isCompressed ? 1 : 0)
        row.blob(stored)
    }
}

/// The fields that the cache's encodings have in common.
extension RowReader {
    func error(_ reason: String) -> RowError { RowError(reason: reason, offset: offset) }

    @_lifetime(self: copy self)
    mutating func cacheFlag() throws(RowError) -> Bool {
        let byte = try byte()
        guard byte <= 1 else { throw error("invalid flag") }
        return byte == 1
    }

    @_lifetime(self: copy self)
    mutating func cacheValueIfPresent() throws(RowError) -> CacheValue? {
        try cacheFlag() ? try CacheValue(&self) : nil
    }

    @_lifetime(self: copy self)
    mutating func fencingToken() throws(RowError) -> FencingToken {
        FencingToken(generation: try number(), counter: try number())
    }
}

extension RowWriter {
    mutating func cacheValueIfPresent(_ value: CacheValue?) {
        byte(value == nil ? 0 : 1)
        value?.encode(to: &self)
    }

    mutating func fencingToken(_ token: FencingToken) {
        number(token.generation)
        number(token.counter)
    }
}
