/// Reads one message, or a JSON envelope, in either codec. Request fields in ascending numeric order.
/// Unrequested fields are skipped, and missing ones read as empty.
struct FieldReader: ~Escapable {
    let codec: EnvelopeCodec
    private var reader: MessagePackReader
    /// Map entries not yet started.
    private var left = 0
    /// The field whose key has been read but whose value has not, if any.
    private var next: Int?
    private var last = -1
    private var text: JSONReader

    /// Starts reading the map or object that spans all of `bytes`.
    @_lifetime(copy bytes)
    init(_ bytes: Span<UInt8>) throws(EnvelopeError) {
        guard let codec = EnvelopeCodec(of: bytes) else { throw .unknownCodec }
        self.codec = codec
        reader = MessagePackReader(bytes)
        text = JSONReader(bytes)
        switch codec {
        case .messagePack:
            do throws(MessagePackError) {
                left = try reader.readMapHeader()
            } catch {
                throw .messagePack(error)
            }
        case .json: try text.begin()
        }
    }

    /// Validates the remaining fields and rejects trailing data.
    @_lifetime(self: copy self)
    mutating func finish() throws(EnvelopeError) {
        guard codec == .messagePack else { return }
        do throws(MessagePackError) {
            while true {
                if next != nil { try reader.skip() }
                next = nil
                guard try begin() else { break }
            }
            try reader.finish()
        } catch {
            throw .messagePack(error)
        }
        if let disorder { throw disorder }
    }

    // MARK: Fields

    @_lifetime(self: copy self)
    mutating func readString(_ number: Int, _ name: String) throws(EnvelopeError) -> String {
        guard try find(number, name) else { return "" }
        return try string()
    }

    @_lifetime(self: copy self)
    mutating func readInteger<Value: FixedWidthInteger>(
        _ number: Int, _ name: String, as type: Value.Type = Value.self
    ) throws(EnvelopeError) -> Value {
        guard try find(number, name) else { return 0 }
        return try integer()
    }

    @_lifetime(self: copy self)
    mutating func readBool(_ number: Int, _ name: String) throws(EnvelopeError) -> Bool {
        guard try find(number, name) else { return false }
        guard codec == .messagePack else { return try text.readBool() }
        do throws(MessagePackError) { return try reader.readBool() } catch { throw .messagePack(error) }
    }

    @_lifetime(self: copy self)
    mutating func readBytes(_ number: Int, _ name: String) throws(EnvelopeError) -> [UInt8] {
        guard try find(number, name) else { return [] }
        guard codec == .messagePack else {
            guard let bytes = Base64.decode(try text.readString()) else { throw .invalid(name) }
            return bytes
        }
        do throws(MessagePackError) {
            return Array(copying: try reader.readBinary())
        } catch {
            throw .messagePack(error)
        }
    }

    @_lifetime(self: copy self)
    mutating func readID(_ number: Int, _ name: String) throws(EnvelopeError) -> UUIDv7? {
        guard try find(number, name) else { return nil }
        let id: UUIDv7?
        if codec == .json {
            id = UUIDv7(try text.readString())
        } else {
            do throws(MessagePackError) {
                id = UUIDv7(stored: try reader.readBinary())
            } catch {
                throw .messagePack(error)
            }
        }
        guard let id else { throw .invalid(name) }
        return id
    }

    @_lifetime(self: copy self)
    mutating func readStrings(_ number: Int, _ name: String) throws(EnvelopeError) -> [String] {
        guard try find(number, name) else { return [] }
        var values: [String] = []
        for _ in 0..<(try beginArray()) { values.append(try string()) }
        return values
    }

    @_lifetime(self: copy self)
    mutating func readIntegers(_ number: Int, _ name: String) throws(EnvelopeError) -> [UInt32] {
        guard try find(number, name) else { return [] }
        var values: [UInt32] = []
        for _ in 0..<(try beginArray()) { values.append(try integer()) }
        return values
    }

    @_lifetime(self: copy self)
    mutating func readHeaders(_ number: Int, _ name: String) throws(EnvelopeError) -> [HeaderField] {
        guard try find(number, name) else { return [] }
        var fields: [HeaderField] = []
        for _ in 0..<(try beginArray()) {
            guard try beginArray() == 2 else { throw .invalid(name) }
            fields.append(HeaderField(try string(), try string()))
        }
        return fields
    }

    /// Reads [time, error, text, status] arrays. They are positional, so extra elements are an error.
    @_lifetime(self: copy self)
    mutating func readAttempts(_ number: Int, _ name: String) throws(EnvelopeError) -> [FailedAttempt] {
        guard try find(number, name) else { return [] }
        var attempts: [FailedAttempt] = []
        for _ in 0..<(try beginArray()) {
            guard try beginArray() == 4 else { throw .invalid(name) }
            let time: UInt64 = try integer()
            var attempt = FailedAttempt(time: time, error: try string())
            attempt.text = try string()
            attempt.status = try integer()
            attempts.append(attempt)
        }
        return attempts
    }

    /// A JSON value's raw bytes, or nil if the field is missing. JSON only.
    @_lifetime(self: copy self)
    mutating func readJSON(_ name: String) throws(EnvelopeError) -> [UInt8]? {
        text.seek(name) ? text.source : nil
    }

    /// Whether the object has this field. JSON only.
    func has(_ name: String) -> Bool { text.contains(name) }

    // MARK: Finding a field

    private var disorder: EnvelopeError?

    /// Reads the next key. Returns false at the end of the map, or if the key is out of order.
    @_lifetime(self: copy self)
    private mutating func begin() throws(MessagePackError) -> Bool {
        guard left > 0, disorder == nil else { return false }
        let start = reader.offset
        let field = try reader.readInteger(as: Int.self)
        guard field > last else {
            disorder = .unordered(field: field, offset: start)
            return false
        }
        (last, next) = (field, field)
        left -= 1
        return true
    }

    /// Moves to this field's value. Returns false if the field is missing.
    @_lifetime(self: copy self)
    private mutating func find(_ number: Int, _ name: String) throws(EnvelopeError) -> Bool {
        if codec == .json { return text.seek(name) }
        do throws(MessagePackError) {
            while true {
                if let field = next {
                    if field > number { return false }
                    next = nil
                    if field == number { return true }
                    try reader.skip()
                }
                guard try begin() else { break }
            }
        } catch {
            throw .messagePack(error)
        }
        if let disorder { throw disorder }
        return false
    }

    // MARK: Arrays and scalars

    /// Moves to an array's first element, and returns their number.
    @_lifetime(self: copy self)
    private mutating func beginArray() throws(EnvelopeError) -> Int {
        guard codec == .messagePack else { return try text.readArrayHeader() }
        do throws(MessagePackError) { return try reader.readArrayHeader() } catch {
            throw .messagePack(error)
        }
    }

    @_lifetime(self: copy self)
    private mutating func string() throws(EnvelopeError) -> String {
        guard codec == .messagePack else { return try text.readString() }
        do throws(MessagePackError) { return try reader.readString() } catch { throw .messagePack(error) }
    }

    @_lifetime(self: copy self)
    private mutating func integer<Value: FixedWidthInteger>() throws(EnvelopeError) -> Value {
        guard codec == .messagePack else { return try text.readInteger(as: Value.self) }
        do throws(MessagePackError) {
            return try reader.readInteger(as: Value.self)
        } catch {
            throw .messagePack(error)
        }
    }
}
