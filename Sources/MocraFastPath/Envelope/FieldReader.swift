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
    private var members = JSONMembers()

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
        case .json:
            guard isUTF8(bytes) else { throw .json(.invalidString, offset: 0) }
            try index()
        }
    }

    /// Checks the whole object, and remembers where its values are.
    @_lifetime(self: copy self)
    private mutating func index() throws(EnvelopeError) {
        try text.expect(UInt8(ascii: "{"))
        if !text.take(UInt8(ascii: "}")) {
            repeat {
                _ = text.peek()
                let start = text.position
                let isPlain = try text.skipString()
                let end = text.position
                try text.expect(UInt8(ascii: ":"))
                _ = text.peek()
                let isNew: Bool
                if isPlain {
                    let name = text.input.extracting((start + 1)..<(end - 1))
                    isNew = members.append(name, value: text.position)
                } else {
                    var name = JSONReader(text.input.extracting(start..<end))
                    let bytes = Array(try name.readString().utf8)
                    isNew = members.append(bytes.span, value: text.position)
                }
                guard isNew else { throw text.fault(.duplicateName) }
                try text.skipValue(depth: 1)
            } while text.take(UInt8(ascii: ","))
            try text.expect(UInt8(ascii: "}"))
        }
        try text.finish()
        if let position = members.duplicate() { throw .json(.duplicateName, offset: position) }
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
        var array = try beginArray()
        while try advance(&array) { values.append(try string()) }
        return values
    }

    @_lifetime(self: copy self)
    mutating func readIntegers(_ number: Int, _ name: String) throws(EnvelopeError) -> [UInt32] {
        guard try find(number, name) else { return [] }
        var values: [UInt32] = []
        var array = try beginArray()
        while try advance(&array) { values.append(try integer()) }
        return values
    }

    @_lifetime(self: copy self)
    mutating func readHeaders(_ number: Int, _ name: String) throws(EnvelopeError) -> [HeaderField] {
        guard try find(number, name) else { return [] }
        var fields: [HeaderField] = []
        var array = try beginArray()
        while try advance(&array) {
            var pair = try beginArray()
            var parts: [String] = []
            while try advance(&pair) {
                guard parts.count < 2 else { throw .invalid(name) }
                parts.append(try string())
            }
            guard parts.count == 2 else { throw .invalid(name) }
            fields.append(HeaderField(parts[0], parts[1]))
        }
        return fields
    }

    /// Reads [time, error, text, status] arrays. They are positional, so extra elements are an error.
    @_lifetime(self: copy self)
    mutating func readAttempts(_ number: Int, _ name: String) throws(EnvelopeError) -> [FailedAttempt] {
        guard try find(number, name) else { return [] }
        var attempts: [FailedAttempt] = []
        var array = try beginArray()
        while try advance(&array) {
            var parts = try beginArray()
            guard try advance(&parts) else { throw .invalid(name) }
            let time: UInt64 = try integer()
            guard try advance(&parts) else { throw .invalid(name) }
            var attempt = FailedAttempt(time: time, error: try string())
            guard try advance(&parts) else { throw .invalid(name) }
            attempt.text = try string()
            guard try advance(&parts) else { throw .invalid(name) }
            attempt.status = try integer()
            guard try !advance(&parts) else { throw .invalid(name) }
            attempts.append(attempt)
        }
        return attempts
    }

    /// A JSON value's raw bytes, or nil if the field is missing. JSON only.
    @_lifetime(self: copy self)
    mutating func readJSON(_ name: String) throws(EnvelopeError) -> [UInt8]? {
        guard let start = members.value(of: name) else { return nil }
        text.position = start
        try text.skipValue()
        return Array(copying: text.input.extracting(start..<text.position))
    }

    /// Whether the object has this field. JSON only.
    func has(_ name: String) -> Bool { members.contains(name) }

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
        if codec == .json {
            guard let start = members.value(of: name) else { return false }
            text.position = start
            return true
        }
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

    /// `left` counts the remaining MessagePack elements. `isFresh` marks the start of a JSON array.
    private struct ArrayState {
        var left = 0
        var isFresh = true
    }

    @_lifetime(self: copy self)
    private mutating func beginArray() throws(EnvelopeError) -> ArrayState {
        if codec == .json {
            guard text.take(UInt8(ascii: "[")) else { throw text.fault(.mismatch) }
            return ArrayState()
        }
        do throws(MessagePackError) {
            return ArrayState(left: try reader.readArrayHeader())
        } catch {
            throw .messagePack(error)
        }
    }

    /// Moves to the array's next element. Returns false at its end.
    @_lifetime(self: copy self)
    private mutating func advance(_ array: inout ArrayState) throws(EnvelopeError) -> Bool {
        defer { array.isFresh = false }
        guard codec == .json else {
            array.left -= 1
            return array.left >= 0
        }
        if array.isFresh { return !text.take(UInt8(ascii: "]")) }
        if text.take(UInt8(ascii: ",")) { return true }
        try text.expect(UInt8(ascii: "]"))
        return false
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
