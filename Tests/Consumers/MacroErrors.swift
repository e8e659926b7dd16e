// scripts/check-traits expects each of these types to fail to compile.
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
