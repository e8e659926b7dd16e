#if Macros
public import SwiftSyntax
import SwiftSyntaxBuilder
public import SwiftSyntaxMacros

/// Expands `@MessagePack`.
public enum MessagePackMacro: MemberMacro, ExtensionMacro {
    /// Declares the keys if the type's body does not. Keys in an extension, which a macro cannot see, then
    /// fail to compile instead of being ignored.
    ///
    /// An enum's initializers are also members, since an extension cannot name the types beside a nested
    /// enum. A struct's would replace the memberwise one.
    public static func expansion(
        of node: AttributeSyntax, providingMembersOf declaration: some DeclGroupSyntax,
        conformingTo protocols: [TypeSyntax], in context: some MacroExpansionContext
    ) throws -> [DeclSyntax] {
        // The other expansion reports these errors.
        guard let schema = try? Schema(declaration, node) else { return [] }
        // The list omits `RawRepresentable` if the type conforms to it, even in an extension.
        if schema.kind != .rawEnumeration, protocols.isEmpty {
            let error = refusal(
                "would bypass this type's raw value: conform it to MessagePackCodable instead")
            context.addDiagnostics(from: error, node: node)
        }
        let initializers = schema.kind == .enumeration ? initializers(schema) : []
        return (initializers + CodableCode(schema: schema).keys).map { "\(raw: $0)" }
    }

    public static func expansion(
        of node: AttributeSyntax, attachedTo declaration: some DeclGroupSyntax,
        providingExtensionsOf type: some TypeSyntaxProtocol, conformingTo protocols: [TypeSyntax],
        in context: some MacroExpansionContext
    ) throws -> [ExtensionDeclSyntax] {
        let schema = try Schema(declaration, node)
        let conformance = protocols.isEmpty ? "" : ": MessagePackCodable"
        var members = schema.kind == .enumeration ? [] : initializers(schema)
        members.append(CodableCode(schema: schema).encodeMethod)
        if schema.kind != .rawEnumeration { members.append(WritingCode(schema: schema).declaration) }
        let body = members.joined(separator: "\n\n")
        return [try ExtensionDeclSyntax("extension \(type.trimmed)\(raw: conformance) {\n\(raw: body)\n}")]
    }

    private static func initializers(_ schema: Schema) -> [String] {
        [CodableCode(schema: schema).initializer]
            + (schema.kind == .rawEnumeration ? [] : [ReadingCode(schema: schema).declaration])
    }
}
#endif
