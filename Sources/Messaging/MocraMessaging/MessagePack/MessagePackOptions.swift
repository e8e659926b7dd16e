/// How `@MessagePack` lays out one type. Without options, it writes what `Codable` does.
public struct MessagePackOptions: OptionSet, Sendable {
    public let rawValue: UInt8

    @inlinable
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Writes the fields as an array.
    @inlinable public static var array: Self { Self(rawValue: 1) }
    /// Uses the integers of `CodingKeys` as a map's keys, or as an array's positions.
    @inlinable public static var fieldNumbers: Self { Self(rawValue: 2) }
    /// Declares `CodingKeys` in snake case, so that `userID` is `user_id` in every format.
    ///
    /// This covers an enum's cases and labels. A label is also read as it is spelled in Swift.
    @inlinable public static var snakeCase: Self { Self(rawValue: 4) }
    /// Writes an enum as Rust's serde does: `"Unit"`, `{"Newtype": 1}`, `{"Tuple": [1, 2]}` or
    /// `{"Struct": {"user_id": 1}}`. Cases are capitalized, and labels are in snake case.
    @inlinable public static var rustEnum: Self { Self(rawValue: 8) }
    /// Writes an optional field that is nil, in every format. An absent key then takes the field's default.
    @inlinable public static var explicitNil: Self { Self(rawValue: 16) }
}
