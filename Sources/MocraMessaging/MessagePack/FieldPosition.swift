// Positions of a struct's fields, for structs that are encoded as arrays.
//
// Codable gives neither a key's position nor a value's kind, and `Mirror` would cost more than the encoding.
// Both are part of Swift's ABI: see docs/ABI/TypeMetadata.rst and TypeLayout.rst in Swift's repository.

/// The first word of a type's metadata.
enum TypeKind: Int {
    case structure = 0x200
    case enumeration = 0x201

    init?(of type: Any.Type) {
        self.init(rawValue: unsafe unsafeBitCast(type, to: UnsafePointer<Int>.self).pointee)
    }
}

extension CodingKey {
    /// Whether the keys are a fixed list of at most 256 cases. Those of dictionaries are not.
    static var hasFieldPositions: Bool {
        MemoryLayout<Self>.size <= 1 && TypeKind(of: Self.self) == .enumeration
    }

    /// The index of this case in its declaration, if `hasFieldPositions`.
    var fieldPosition: Int {
        unsafe withUnsafeBytes(of: self) { unsafe Int($0.first ?? 0) }
    }
}
