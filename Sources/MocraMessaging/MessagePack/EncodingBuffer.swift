/// The output of one `MessagePackEncoder.encode` call, until its containers are complete.
///
/// A header needs an element count, which Codable does not give in advance, and a value may fill several
/// containers by turns. Bytes are therefore appended as they arrive, and a linked list of pieces gives their
/// final order.
final class EncodingBuffer {
    enum Shape { case nothing, single, array, map }

    /// An optional container header, a run of `bytes`, and an optional large binary, in that order.
    struct Piece {
        /// The shape of the value that starts here. `single` has no header, so it also marks a continuation.
        var shape: Shape
        var count = 0
        var start = 0
        var end = 0
        var binary: Int?
        var next: Int?
    }

    /// From this size, retaining a binary is cheaper than copying it twice.
    private static var retainedBytesMin: Int { 256 }

    let settings: MessagePackEncoder
    var pieces: [Piece] = []
    /// The first error from a container method that cannot throw. `encode` throws it at the end.
    var failure: EncodingError?
    private var bytes = [UInt8](repeating: 0, count: 448)
    private var used = 0
    private var binaries: [any MessagePackBytes] = []

    init(_ settings: MessagePackEncoder) {
        self.settings = settings
        pieces.reserveCapacity(12)
        pieces.append(Piece(shape: .nothing))
    }

    /// Links a new piece after `tail`, and returns its index.
    func insert(_ shape: Shape, after tail: Int) -> Int {
        pieces.append(Piece(shape: shape, next: pieces[tail].next))
        pieces[tail].next = pieces.count - 1
        return pieces.count - 1
    }

    /// Writes at most `countMax` bytes after the piece `tail`, and sets `tail` to the piece that holds them.
    @inline(__always)
    func put(after tail: inout Int, countMax: Int = 16, _ write: (inout MessagePackWriter) -> Void) {
        if pieces[tail].end != used || bytes.count - used < countMax { prepare(&tail, countMax) }
        used = Self.write(into: &bytes, at: used, write)
        pieces[tail].end = used
    }

    /// Returns the offset after what was written. A writer cannot borrow a class's property directly.
    @inline(__always)
    private static func write(
        into bytes: inout [UInt8], at offset: Int, _ body: (inout MessagePackWriter) -> Void
    ) -> Int {
        var writer = MessagePackWriter(bytes.mutableSpan)
        writer.used = offset
        body(&writer)
        return writer.used
    }

    func put(after tail: inout Int, _ text: String) {
        put(after: &tail, countMax: text.utf8.count + 5) { $0.write(text) }
    }

    func put(after tail: inout Int, _ binary: some MessagePackBytes) {
        let count = binary.count
        let isCopied = count < Self.retainedBytesMin
        put(after: &tail, countMax: isCopied ? count + 5 : 5) {
            $0.writeBinaryHeader(byteCount: count)
            if isCopied { binary.append(to: &$0) }
        }
        guard !isCopied else { return }
        pieces[tail].binary = binaries.count
        binaries.append(binary)
        tail = insert(.single, after: tail)
    }

    /// Makes `tail` end at `used`, with capacity for `count` more bytes.
    private func prepare(_ tail: inout Int, _ count: Int) {
        if bytes.count - used < count { bytes += repeatElement(0, count: max(count + 64, bytes.count)) }
        guard pieces[tail].end != used else { return }
        if pieces[tail].start != pieces[tail].end { tail = insert(.single, after: tail) }
        pieces[tail].start = used
    }

    /// The complete output. A value that encoded nothing is written as nil.
    func assemble() -> [UInt8] {
        let capacity = binaries.reduce(used + 5 * pieces.count) { $0 + $1.count }
        return unsafe [UInt8](unsafeUninitializedCapacity: capacity) { output, count in
            var writer = MessagePackWriter(unsafe output.mutableSpan)
            let bytes = bytes
            var next: Int? = 0
            while let index = next {
                let piece = pieces[index]
                switch piece.shape {
                case .nothing: writer.writeNil()
                case .single: break
                case .array: writer.writeArrayHeader(count: piece.count)
                case .map: writer.writeMapHeader(count: piece.count)
                }
                writer.append(bytes.span.extracting(piece.start..<piece.end))
                if let binary = piece.binary { binaries[binary].append(to: &writer) }
                next = piece.next
            }
            count = writer.count
        }
    }
}

extension [UInt8]: MessagePackBytes {
    @_lifetime(writer: copy writer)
    package func append(to writer: inout MessagePackWriter) { writer.append(span) }
}
