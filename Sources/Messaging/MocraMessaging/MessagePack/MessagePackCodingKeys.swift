// Coding keys for values that have no key of their own.

/// An array index.
@usableFromInline
struct IndexKey: CodingKey {
    let index: Int

    @usableFromInline var stringValue: String { "\(index)" }
    @usableFromInline var intValue: Int? { index }

    @usableFromInline init(index: Int) { self.index = index }
    @usableFromInline init?(stringValue: String) { return nil }
    @usableFromInline init?(intValue: Int) { index = intValue }
}

/// The name of a field or entry that was read or written directly.
@usableFromInline
struct NameKey: CodingKey {
    @usableFromInline let stringValue: String
    @usableFromInline var intValue: Int? { nil }

    @usableFromInline init(stringValue: String) { self.stringValue = stringValue }
    @usableFromInline init?(intValue: Int) { return nil }
}

/// The key under which a class encodes its superclass.
struct SuperKey: CodingKey {
    var stringValue: String { "super" }
    var intValue: Int? { nil }

    init() {}
    init?(stringValue: String) { return nil }
    init?(intValue: Int) { return nil }
}
