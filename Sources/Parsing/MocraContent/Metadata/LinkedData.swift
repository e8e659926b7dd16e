internal import CMocraContent
internal import CMocraJSON
internal import Glibc

/// A parsed JSON-LD script. Its values are indices, of which the root is 0.
@safe struct LinkedData: ~Copyable {
    private let data: linked_data

    /// Nil for invalid JSON, apart from the errors that publishers often make.
    init?(_ script: Bytes) {
        var parsed = unsafe linked_data()
        let result = unsafe script.withUnsafeBufferPointer {
            unsafe mocra_linked_data_init(&parsed, $0.baseAddress, $0.count)
        }
        precondition(result != -ENOMEM, "no memory for the metadata of a page")
        guard result == 0 else { return nil }
        unsafe data = parsed
    }

    deinit {
        var data = unsafe data
        unsafe mocra_linked_data_free(&data)
    }

    var count: Int { Int(unsafe data.json.count) }

    func isObject(_ value: Int) -> Bool { node(value).kind == MOCRA_JSON_OBJECT.rawValue }
    func isArray(_ value: Int) -> Bool { node(value).kind == MOCRA_JSON_ARRAY.rawValue }
    func isString(_ value: Int) -> Bool { node(value).kind == MOCRA_JSON_STRING.rawValue }

    /// The first value after this one's own.
    func end(of value: Int) -> Int { Int(node(value).next) }

    func member(_ name: StaticString, of object: Int) -> Int? {
        guard isObject(object) else { return nil }
        var json = unsafe data.json
        let value = unsafe mocra_json_member(&json, UInt32(object), name.utf8Start, name.utf8CodeUnitCount)
        return value == 0 ? nil : Int(value)
    }

    /// As written, without a string's quotes.
    @_lifetime(borrow self)
    func source(_ value: Int?) -> Bytes {
        guard let value else { return Bytes() }
        let node = node(value)
        let start = unsafe data.json.data + Int(node.start)
        return unsafe Bytes(unsafe: UnsafeBufferPointer(start: start, count: Int(node.end - node.start)))
    }

    /// A string without its escapes.
    func decoded(_ string: Int) -> TextBuffer {
        var text = TextBuffer()
        let source = source(string)
        unsafe source.withUnsafeBufferPointer { source in
            unsafe text.append(capacity: source.count) {
                unsafe mocra_json_decode(source.baseAddress, source.count, $0)
            }
        }
        return text
    }

    private func node(_ value: Int) -> mocra_json_node {
        precondition(value >= 0 && value < count)
        return unsafe data.json.nodes[value]
    }
}
