/// The output of one `MessagePackEncoder.encode` call, until its containers are complete.
///
/// A header needs an element count, which Codable does not give in advance, and a value may fill several
/// containers by turns. Bytes are therefore appended as they arrive, and a linked list of pieces gives their
/// final order. A value is identified by its first piece, the head.
final class EncodingBuffer {
    /// `pairs` is a map that is written as alternating keys and values.
    enum Shape: BitwiseCopyable { case nothing, single, array, map, pairs }

    /// An optional container header, a run of bytes, and an optional large binary, in that order.
    struct Piece: BitwiseCopyable {
        /// The shape of the value that starts here. `single` has no header, so it also marks a continuation.
        var shape: Shape
        /// The last piece of the value that starts here.
        var tail: Int
        var count = 0
        var start = 0
        var end = 0
        /// The indices of the binary and of the next piece, or -1.
        var binary = -1
        var next = -1
    }

    struct NestedContainer: Hashable {
        let parent: Int
        let key: String
        let shape: Shape
    }

    /// From this size, retaining a binary is cheaper than copying it twice.
    private static var retainedBytesMin: Int { 256 }

    var pieces: Scratch<Piece>
    /// The heads of nested containers, which a value may ask for again.
    var nested = [NestedContainer: Int]()
    /// The first error from a container method that cannot throw. `encode` throws it at the end.
    var failure: (any Error)?
    private var output: EncodingOutput
    private var binaries: [any MessagePackBytes] = []

    @inline(__always)
    private init(_ output: consuming EncodingOutput, _ pieces: consuming Scratch<Piece>) {
        self.output = output
        self.pieces = pieces
        self.pieces.append(Piece(shape: .nothing, tail: 0))
    }

    /// Returns what `body` writes to a new buffer, whose memory starts on the stack.
    @inline(__always)
    static func collect(_ settings: MessagePackEncoder, _ body: (EncodingBuffer) throws -> Void) throws
        -> [UInt8]
    {
        unsafe try withStackMemory(of: UInt8.self) { bytes in
            unsafe try withStackMemory(of: Piece.self) { pieces in
                var buffer = unsafe EncodingBuffer(
                    EncodingOutput(settings: settings, bytes: Scratch(in: bytes)), Scratch(in: pieces))
                defer {
                    // A value may have retained its encoder.
                    if !isKnownUniquelyReferenced(&buffer) {
                        buffer.pieces.moveToHeap()
                        buffer.output.bytes.moveToHeap()
                    }
                }
                try body(buffer)
                if let failure = buffer.failure { throw failure }
                return buffer.assemble()
            }
        }
    }

    var settings: MessagePackEncoder { @inline(__always) _read { yield output.settings } }

    /// Adds a piece to the end of a value, and returns its index.
    @discardableResult @inline(__always)
    func extend(_ head: Int, with shape: Shape = .single) -> Int {
        let tail = pieces[head].tail
        let index = pieces.count
        pieces.append(Piece(shape: shape, tail: index, next: pieces[tail].next))
        pieces[tail].next = index
        pieces[head].tail = index
        return index
    }

    /// Starts a nested value at the end of a value, and returns its head.
    func reserve(in head: Int) -> Int {
        let nested = extend(head, with: .nothing)
        extend(head)
        return nested
    }

    /// Adds what `write` writes to the end of a value, unless it throws.
    @inline(__always)
    func put<Failure>(
        in head: Int, _ write: (inout MessagePackWriter) throws(Failure) -> Void
    ) throws(Failure) {
        var tail = pieces[head].tail
        if pieces[tail].end != output.bytes.count { tail = resume(head) }
        try output.write(write)
        pieces[tail].end = output.bytes.count
    }

    /// Stores a short string, as most keys are, straight from its registers.
    func put(in head: Int, _ text: String) {
        let used = output.bytes.count
        guard let words = text.shortWords, output.bytes.capacity &- used > 16 else {
            return put(in: head, long: text)
        }
        let tail = pieces[head].tail
        guard pieces[tail].end == used else { return put(in: head, resumed: text) }
        let count = UInt8(truncatingIfNeeded: words.high >> 56) & 0x0f
        let start = unsafe UnsafeMutableRawPointer(output.bytes.base + used)
        pieces[tail].end = used &+ 1 &+ Int(count)
        output.bytes.count = used &+ 1 &+ Int(count)
        unsafe start.storeBytes(of: MessagePackMarker.stringMin | count, as: UInt8.self)
        unsafe start.storeBytes(of: words, toByteOffset: 1, as: (UInt64, UInt64).self)
    }

    @inline(never)
    private func put(in head: Int, long text: String) { put(in: head) { $0.write(text) } }

    @inline(never)
    private func put(in head: Int, resumed text: String) {
        _ = resume(head)
        put(in: head, text)
    }

    func put(in head: Int, binary: some MessagePackBytes) throws {
        let count = binary.count
        let isCopied = count < Self.retainedBytesMin
        try put(in: head) {
            try $0.beginBinary(byteCount: count)
            if isCopied { binary.append(to: &$0) }
        }
        guard !isCopied else { return }
        pieces[pieces[head].tail].binary = binaries.count
        binaries.append(binary)
        extend(head)
    }

    /// Empties a value that has no nested values, so that it can be written again.
    func erase(_ head: Int) {
        pieces[head] = Piece(shape: .nothing, tail: head, next: pieces[pieces[head].tail].next)
    }

    /// Gives a value a last piece that ends where the output does, and returns it.
    @inline(never)
    private func resume(_ head: Int) -> Int {
        var tail = pieces[head].tail
        if pieces[tail].start != pieces[tail].end { tail = extend(head) }
        pieces[tail].start = output.bytes.count
        pieces[tail].end = output.bytes.count
        return tail
    }

    /// The complete output. A value that encoded nothing is written as nil.
    private func assemble() -> [UInt8] {
        let capacity = binaries.reduce(output.bytes.count + 5 * pieces.count) { $0 + $1.count }
        guard capacity <= 1_024 else {
            return unsafe [UInt8](unsafeUninitializedCapacity: capacity) {
                $1 = unsafe assemble(into: $0.mutableSpan)
            }
        }
        // That initializer is not specialized, and costs more than a second copy of a small message.
        return unsafe withStackMemory(of: UInt8.self) { memory in
            let count = unsafe assemble(into: memory.mutableSpan)
            return unsafe Array(UnsafeBufferPointer(start: memory.baseAddress, count: count))
        }
    }

    private func assemble(into result: consuming MutableSpan<UInt8>) -> Int {
        var writer = MessagePackWriter(result)
        let bytes = unsafe UnsafeBufferPointer(start: output.bytes.base, count: output.bytes.count)
        var index = 0
        while index >= 0 {
            let piece = pieces[index]
            switch piece.shape {
            case .nothing: writer.writeNil()
            case .single: break
            case .array: writer.writeArrayHeader(count: piece.count)
            case .map: writer.writeMapHeader(count: piece.count)
            case .pairs: writer.writeMapHeader(count: piece.count / 2)
            }
            unsafe writer.append(bytes.span.extracting(piece.start..<piece.end))
            if piece.binary >= 0 { binaries[piece.binary].append(to: &writer) }
            index = piece.next
        }
        return writer.count
    }
}

extension [UInt8]: MessagePackBytes {
    @_lifetime(writer: copy writer)
    package func append(to writer: inout MessagePackWriter) { writer.append(span) }
}
