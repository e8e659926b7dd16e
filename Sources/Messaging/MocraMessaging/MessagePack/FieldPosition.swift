// Positions of a struct's fields, for structs that are encoded as arrays.
//
// Codable gives neither a key's position nor a value's kind, and `Mirror` would cost more than the encoding.
// Both are part of Swift's ABI: see docs/ABI/TypeMetadata.rst and TypeLayout.rst in Swift's repository.

/// The first word of a type's metadata.
enum TypeKind: Int {
    case structure = 0x200
    case enumeration = 0x201
    case optional = 0x202

    init?(of type: Any.Type) {
        self.init(rawValue: unsafe unsafeBitCast(type, to: UnsafePointer<Int>.self).pointee)
    }
}

/// The second word of a struct's or enum's metadata, which all instances of a generic type share.
private func descriptor(of type: Any.Type) -> UnsafePointer<UInt32> {
    unsafe unsafeBitCast(type, to: UnsafePointer<UnsafePointer<UInt32>>.self)[1]
}

func isDictionary(_ type: Any.Type) -> Bool {
    guard TypeKind(of: type) == .structure else { return false }
    return unsafe descriptor(of: type) == descriptor(of: [Int: Int].self)
}

@usableFromInline
func isOptional(_ type: Any.Type) -> Bool { TypeKind(of: type) == .optional }

extension CodingKey {
    /// Whether the keys are a fixed list of at most 256 cases. Those of dictionaries are not.
    static var hasFieldPositions: Bool {
        MemoryLayout<Self>.size <= 1 && TypeKind(of: Self.self) == .enumeration
    }

    /// The number of cases, if `hasFieldPositions`. Nil if one has a payload.
    static var fieldCount: Int? {
        let words = unsafe descriptor(of: Self.self)
        return unsafe words[5] & 0xff_ffff == 0 ? Int(words[6]) : nil
    }

    /// The case at a position below `fieldCount`.
    init(fieldPosition: Int) {
        self = unsafe withUnsafeBytes(of: UInt8(fieldPosition)) { unsafe $0.load(as: Self.self) }
    }

    /// The index of this case in its declaration, if `hasFieldPositions`.
    var fieldPosition: Int {
        unsafe withUnsafeBytes(of: self) { unsafe Int($0.first ?? 0) }
    }
}
