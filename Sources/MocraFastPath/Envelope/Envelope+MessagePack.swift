// Encodes envelopes as MessagePack. EnvelopeView.swift decodes them.

extension Envelope {
    /// Writes the envelope to the start of `output` without allocating, and returns its length.
    ///
    /// Errors: `noRoom`, whose offset is the required size. The output is then unusable.
    public func encode(into output: consuming MutableSpan<UInt8>) throws(MessagePackError) -> Int {
        var writer = MessagePackWriter(output)
        write(to: &writer)
        return try writer.finish()
    }

    /// The envelope as MessagePack, in a new array.
    public func encodedMessagePack() -> [UInt8] {
        let size = encodedByteCount
        return unsafe [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            var writer = MessagePackWriter(unsafe buffer.mutableSpan)
            write(to: &writer)
            count = writer.count
            precondition(count == size, "an envelope is as long the second time as the first")
        }
    }

    /// How many bytes the envelope takes as MessagePack.
    public var encodedByteCount: Int {
        var nothing: [UInt8] = []
        var writer = MessagePackWriter(nothing.mutableSpan)
        write(to: &writer)
        return writer.count
    }

    // Forced inlining, here and in the writer, saves about a quarter of the encoding time.
    @inline(__always)
    @_lifetime(writer: copy writer)
    func write(to writer: inout MessagePackWriter) {
        writer.writeMapHeader(count: fieldCount)
        writer.put(key: EnvelopeField.version)
        writer.put(UInt8(Self.version))
        writer.put(key: EnvelopeField.kind)
        writer.put(kind.rawValue)
        writer.put(EnvelopeField.priority, Int64(priority))
        writer.put(EnvelopeField.notBefore, notBefore)
        writer.put(EnvelopeField.namespace, namespace)
        writer.put(EnvelopeField.module, module)
        writer.put(EnvelopeField.node, node)
        writer.put(EnvelopeField.account, account)
        writer.put(EnvelopeField.platform, platform)
        writer.put(EnvelopeField.id, id)
        if let run { writer.put(EnvelopeField.run, run) }
        writer.put(EnvelopeField.moduleVersion, UInt64(moduleVersion))
        writer.put(EnvelopeField.profileVersion, UInt64(profileVersion))
        writer.put(EnvelopeField.configurationVersion, UInt64(configurationVersion))
        writer.put(EnvelopeField.attempt, UInt64(attempt))
        writer.put(key: EnvelopeField.created)
        writer.writeUnsigned(created)
        if let trace { writer.put(trace) }
        writer.put(payload)
    }

    private var fieldCount: Int {
        // Version, kind, id and created are always there.
        var count = 4
        if !namespace.isEmpty { count += 1 }
        if !module.isEmpty { count += 1 }
        if !node.isEmpty { count += 1 }
        if priority != 0 { count += 1 }
        if notBefore != 0 { count += 1 }
        if !account.isEmpty { count += 1 }
        if !platform.isEmpty { count += 1 }
        if run != nil { count += 1 }
        if moduleVersion != 0 { count += 1 }
        if profileVersion != 0 { count += 1 }
        if configurationVersion != 0 { count += 1 }
        if attempt != 0 { count += 1 }
        if let trace { count += trace.state.isEmpty ? 1 : 2 }
        switch payload {
        case .inline(let bytes): count += bytes.isEmpty ? 0 : 1
        case .zstd, .blob: count += 2
        }
        return count
    }
}

extension MessagePackWriter {
    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(key: Int) {
        put(UInt8(truncatingIfNeeded: key))
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ key: Int, _ value: UInt64) {
        guard value != 0 else { return }
        put(key: key)
        writeUnsigned(value)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ key: Int, _ value: Int64) {
        guard value != 0 else { return }
        put(key: key)
        write(value)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ key: Int, _ value: String) {
        guard !value.isEmpty else { return }
        put(key: key)
        write(value)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ key: Int, _ value: UUIDv7) {
        put(key: key)
        writeBinaryHeader(byteCount: 16)
        append(bigEndian: value.high)
        append(bigEndian: value.low)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ trace: TraceContext) {
        put(key: EnvelopeField.trace)
        writeBinaryHeader(byteCount: 25)
        append(bigEndian: trace.traceHigh)
        append(bigEndian: trace.traceLow)
        append(bigEndian: trace.span)
        put(trace.flags)
        put(EnvelopeField.traceState, trace.state)
    }

    @inline(__always)
    @_lifetime(self: copy self)
    fileprivate mutating func put(_ payload: borrowing EnvelopePayload) {
        switch copy payload {
        case .inline(let bytes):
            guard !bytes.isEmpty else { return }
            put(key: EnvelopeField.payload)
            writeBinary(bytes.span)
        case .zstd(let bytes, let byteCount):
            put(key: EnvelopeField.zstd)
            writeBinary(bytes.span)
            put(key: EnvelopeField.byteCount)
            writeUnsigned(UInt64(byteCount))
        case .blob(let hash, let byteCount):
            put(key: EnvelopeField.blob)
            writeBinary(hash.bytes.span)
            put(key: EnvelopeField.byteCount)
            writeUnsigned(UInt64(byteCount))
        }
    }
}
