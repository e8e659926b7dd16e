internal import Glibc

/// C strings for CMocraIO's option structs, valid until ``free()``. CMocraIO copies any that it needs later.
struct CTexts: ~Copyable {
    private var held: [UInt] = []

    /// Returns a C copy of `text`, or nil if `text` is nil or allocation fails.
    mutating func keep(_ text: String?) -> UnsafePointer<CChar>? {
        guard let text, let copy = unsafe strdup(text) else { return nil }
        held.append(UInt(bitPattern: copy))
        return unsafe UnsafePointer(copy)
    }

    consuming func free() {}

    deinit {
        for address in held { unsafe Glibc.free(UnsafeMutableRawPointer(bitPattern: address)) }
    }
}
