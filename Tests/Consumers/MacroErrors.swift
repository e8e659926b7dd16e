// scripts/check-traits expects each of these types to get a diagnostic, and counts the "Once" ones.
import MocraMessagingFoundation

// Expected: only to a struct or an enum
@MessagePack final class Reference {}

// Expected: for .fieldNumbers
@MessagePack(.fieldNumbers) struct Unnumbered { var id: Int }

// Expected: would bypass this type's own
@MessagePack struct Validated {
    init(from decoder: any Decoder) {}
}

// Expected: would bypass this type's raw value
@MessagePack struct Flags { let rawValue: Int }

extension Flags: OptionSet {}

@propertyWrapper struct Clamped: Codable { var wrappedValue: Int }

// Expected: property wrapper @Clamped
@MessagePack struct Wrapped { @Clamped var level: Int }

// Expected: fields inside #if
@MessagePack struct Conditional {
    #if DEBUG
    var id: Int
    #endif
}

// Expected: redeclaration of 'CodingKeys'
@MessagePack struct Hidden { var id: Int }

extension Hidden {
    enum CodingKeys: String, CodingKey { case id = "ID" }
}

// Expected: redeclaration of 'init(from:)'
@MessagePack enum Lenient: String { case known, unknown }

extension Lenient {
    init(from decoder: any Decoder) throws { self = .unknown }
}

// Expected: redeclaration of 'encode(to:)'
@MessagePack struct Redacted: Codable { var secret: String }

extension Redacted {
    func encode(to encoder: any Encoder) throws {}
}

// Expected: redeclaration of 'BanCodingKeys'
@MessagePack enum Renamed { case ban(id: Int) }

extension Renamed {
    enum BanCodingKeys: String, CodingKey { case id = "ID" }
}

// Once: warning: @MessagePack will not read
@MessagePack struct Constant { let retries: Int = 3 }

@MessagePack struct Intended {
    let version = 2
    enum CodingKeys: CodingKey { case version }
}

enum Outer {
    // Once: error: @MessagePack cannot extend a type that is private
    @MessagePack private struct Inner { var id: Int }
}

struct Opaque {}

// Once: error: .*needs this field's type to be Codable
@MessagePack struct Holding { var value: Opaque }

// Expected: takes a tag only on an enum
@MessagePack(tag: "type") struct Untaggable { var id: Int }

// Expected: the tag's key among the values of get
@MessagePack(tag: "type") enum Shadowed { case get(type: Int) }

// Expected: needs a label for every value of move
@MessagePack(tag: "type") enum Unlabelled { case move(Int, Int) }
