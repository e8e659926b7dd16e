#if Macros
public import SwiftSyntax
import SwiftSyntaxBuilder
public import SwiftSyntaxMacros

/// Expands `@MessagePack`.
public enum MessagePackMacro: MemberMacro, ExtensionMacro {
    /// Declares the keys if the type's body does not. Keys in an extension, which a macro cannot see, then
    /// fail to compile instead of being ignored.
    ///
    /// An enum's initializer is also a member, since an extension cannot name the types beside a nested enum.
    /// A struct's would replace the memberwise one.
    public static func expansion(
        of node: AttributeSyntax, providingMembersOf declaration: some DeclGroupSyntax,
        conformingTo protocols: [TypeSyntax], in context: some MacroExpansionContext
    ) throws -> [DeclSyntax] {
        // The other expansion reports these errors.
        guard let schema = try? Schema(declaration, node) else { return [] }
        // The list omits `RawRepresentable` if the type conforms to it, even in an extension.
        guard schema.kind == .rawEnumeration || !protocols.isEmpty else {
            throw refusal("would bypass this type's raw value: conform it to MessagePackCodable instead")
        }
        let reading: [DeclSyntax] =
            schema.kind == .enumeration ? ["\(raw: ReadingCode(schema: schema).declaration)"] : []
        guard !schema.declaresKeys, !schema.fields.isEmpty else { return reading }
        let cases = schema.fields.map { "case `\($0.name)` = \($0.key)" }.joined(separator: "\n")
        return reading + ["private enum CodingKeys: String, CodingKey {\n\(raw: cases)\n}"]
    }

    public static func expansion(
        of node: AttributeSyntax, attachedTo declaration: some DeclGroupSyntax,
        providingExtensionsOf type: some TypeSyntaxProtocol, conformingTo protocols: [TypeSyntax],
        in context: some MacroExpansionContext
    ) throws -> [ExtensionDeclSyntax] {
        let schema = try Schema(declaration, node)
        let conformance = protocols.isEmpty ? "" : ": MessagePackCodable"
        let members =
            schema.kind == .rawEnumeration
            ? ""
            : """
            \(schema.kind == .structure ? ReadingCode(schema: schema).declaration : "")

            public func write(messagePack writer: inout MessagePackWriter) throws {
            \(WritingCode(schema: schema).body)
            }
            """
        return [try ExtensionDeclSyntax("extension \(type.trimmed)\(raw: conformance) {\n\(raw: members)\n}")]
    }
}
#endif
