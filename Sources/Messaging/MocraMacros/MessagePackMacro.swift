#if Macros
import SwiftDiagnostics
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
        // The outermost context is at file scope, where `private` means `fileprivate`.
        let outer = context.lexicalContext.dropLast().compactMap { $0.asProtocol((any DeclGroupSyntax).self) }
        if outer.contains(where: \.isPrivate) || declaration.isPrivate && type.is(MemberTypeSyntax.self) {
            throw refusal("cannot extend a type that is private to another: make it fileprivate")
        }
        for constant in schema.unreadConstants {
            let text = """
                @MessagePack will not read '\(constant.pattern.trimmed)', because it is a 'let' with an \
                initial value: make it a 'var', or list it in CodingKeys to ignore the value that is sent
                """
            context.diagnose(Diagnostic(node: constant.pattern, message: MacroExpansionWarningMessage(text)))
        }
        let names = protocols.map(\.trimmedDescription).joined(separator: ", ")
        let conformance = (names.isEmpty ? "" : ": " + names) + schema.whereClause
        var members = schema.kind == .enumeration ? [] : initializers(schema)
        members.append(CodableCode(schema: schema).encodeMethod)
        if schema.kind != .rawEnumeration { members.append(WritingCode(schema: schema).declaration) }
        if !schema.whereClause.isEmpty {
            // A member of a conditional extension must not be more visible than its type.
            let access = access(of: declaration, in: context)
            members = members.map { access + $0.dropFirst("public ".count) }
        }
        let body = members.joined(separator: "\n\n")
        return [try ExtensionDeclSyntax("extension \(type.trimmed)\(raw: conformance) {\n\(raw: body)\n}")]
    }

    /// The modifier of a type that other modules can see, which it may inherit from an extension.
    private static func access(of declaration: some DeclGroupSyntax, in context: some MacroExpansionContext)
        -> String
    {
        let parent = context.lexicalContext.first?.as(ExtensionDeclSyntax.self)
        let names = (Array(declaration.modifiers) + (parent?.modifiers ?? [])).map(\.name.text)
        let level = names.first(where: ["public", "package", "internal", "fileprivate", "private"].contains)
        return level == "public" ? "public " : level == "package" ? "package " : ""
    }

    private static func initializers(_ schema: Schema) -> [String] {
        [CodableCode(schema: schema).initializer]
            + (schema.kind == .rawEnumeration ? [] : [ReadingCode(schema: schema).declaration])
    }
}

extension DeclGroupSyntax {
    fileprivate var isPrivate: Bool { modifiers.contains { $0.name.text == "private" } }
}
#endif
