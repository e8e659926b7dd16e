#if Macros
/// Conforms a struct or an enum to `MessagePackCodable`, and so to `Codable`. It needs the trait `Macros`.
///
/// `CodingKeys` in the type's body rename, number, order or leave out fields, as they do for `Codable`. A
/// missing field keeps its property's initial value, except that a missing optional is nil.
@attached(member, conformances: RawRepresentable, names: named(CodingKeys), named(init(messagePack:)))
@attached(
    extension, conformances: MessagePackCodable, names: named(init(messagePack:)), named(write(messagePack:)))
public macro MessagePack(_ options: MessagePackOptions...) =
    #externalMacro(module: "MocraMacros", type: "MessagePackMacro")
#endif
