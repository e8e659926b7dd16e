#if Macros
import SwiftSyntax
import SwiftSyntaxMacros

/// What the macro knows about a type. It refuses one whose Codable form the syntax does not show.
struct Schema {
    enum Kind { case structure, enumeration, rawEnumeration }

    private(set) var kind = Kind.structure
    /// The properties or cases, in the order of their keys.
    private(set) var fields: [Field] = []
    private let members: [DeclSyntax]
    private let options: [String]

    init(_ declaration: some DeclGroupSyntax, _ attribute: AttributeSyntax) throws {
        members = declaration.memberBlock.members.map(\.decl)
        options = try (attribute.arguments?.as(LabeledExprListSyntax.self) ?? []).map {
            guard let name = $0.expression.as(MemberAccessExprSyntax.self)?.declName.baseName.text,
                ["array", "fieldNumbers", "snakeCase", "rustEnum"].contains(name)
            else { throw refusal("needs each option written out, such as .array") }
            return name
        }
        try members.forEach(Self.check)
        if declaration.is(StructDeclSyntax.self) {
            guard !isRustEnum else { throw refusal("takes .rustEnum only on an enum") }
            fields = try members.compactMap { $0.as(VariableDeclSyntax.self) }.flatMap(properties)
        } else if let declaration = declaration.as(EnumDeclSyntax.self) {
            guard !declaration.hasRawValues else {
                guard options.isEmpty else { throw refusal("takes no options on an enum with raw values") }
                kind = .rawEnumeration
                return
            }
            kind = .enumeration
            fields = try declaration.cases.map(variant)
        } else {
            throw refusal("applies only to a struct or an enum")
        }
        let count = fields.count
        fields = try applyKeys("CodingKeys", to: fields)
        guard kind == .structure || fields.count == count else { throw refusal("needs a key for every case") }
        if declares(keys: "CodingKeys"), options.contains("snakeCase") {
            throw refusal("takes .snakeCase or CodingKeys, not both")
        }
        if options.contains("fieldNumbers"), fields.contains(where: { $0.number == nil }) {
            throw refusal("needs `enum CodingKeys: Int, CodingKey` for .fieldNumbers")
        }
    }

    var isRustEnum: Bool { options.contains("rustEnum") }
    /// Whether an option makes the bytes differ from those that Codable's containers write.
    var hasLayout: Bool { options.contains { $0 != "snakeCase" } }

    func declares(keys name: String) -> Bool { keys(name) != nil }

    /// The argument with the options, in which `isArray` overrides the type's own choice.
    func optionsArgument(isArray: Bool? = nil) -> String {
        let names =
            ((isArray ?? options.contains("array")) ? [".array"] : [])
            + (options.contains("fieldNumbers") ? [".fieldNumbers"] : [])
        return "options: [\(names.joined(separator: ", "))]"
    }

    private static func check(_ member: DeclSyntax) throws {
        for clause in member.as(IfConfigDeclSyntax.self)?.clauses ?? [] {
            for inner in clause.elements?.as(MemberBlockItemListSyntax.self)?.map(\.decl) ?? [] {
                let isField = inner.as(VariableDeclSyntax.self)?.isStored ?? inner.is(EnumCaseDeclSyntax.self)
                guard !isField else { throw refusal("cannot see fields inside #if") }
                try check(inner)
            }
        }
        let signature =
            member.as(InitializerDeclSyntax.self)?.signature ?? member.as(FunctionDeclSyntax.self)?.signature
        if let parameters = signature?.parameterClause.parameters, parameters.count == 1,
            let only = parameters.first,
            ["from Decoder", "to Encoder"].contains(
                "\(only.firstName.text) \(only.type.lastToken(viewMode: .sourceAccurate)?.text ?? "")")
        {
            throw refusal("would bypass this type's own init(from:) or encode(to:)")
        }
    }

    private func field(_ name: String) -> Field {
        Field(name: name, key: options.contains("snakeCase") ? Field.snakeCase(name) : name)
    }

    private func properties(_ declaration: VariableDeclSyntax) throws -> [Field] {
        guard declaration.isStored else { return [] }
        for attribute in declaration.attributes
        where attribute.as(AttributeSyntax.self)?.attributeName.trimmedDescription.contains(".") != false
            || attribute.trimmedDescription.dropFirst().first?.isUppercase == true
        {
            throw refusal(
                "does not support the property wrapper \(attribute.trimmed): use Codable for this type")
        }
        return try declaration.bindings.map { binding in
            guard let name = binding.pattern.as(IdentifierPatternSyntax.self)?.identifier.bare else {
                throw refusal("needs one name for each property")
            }
            var field = field(name)
            field.initialValue = binding.initializer == nil ? nil : "self.`\(name)`"
            field.isConstant = binding.initializer != nil && declaration.bindingSpecifier.text == "let"
            return field
        }
    }

    private func variant(_ element: EnumCaseElementSyntax) throws -> Field {
        let name = element.name.bare
        let capitalized = name.prefix(1).uppercased() + name.dropFirst()
        var variant =
            isRustEnum && !options.contains("snakeCase") ? Field(name: name, key: capitalized) : field(name)
        let payload = (element.parameterClause?.parameters ?? []).enumerated().map { index, parameter in
            let label = parameter.firstName.map(\.bare).flatMap { $0 == "_" ? nil : $0 }
            let name = label ?? "_\(index)"
            var value = Field(name: name, key: isRustEnum ? Field.snakeCase(name) : name)
            value.label = label
            value.type = parameter.type.spelling
            value.initialValue = parameter.defaultValue?.value.trimmedDescription
            return value
        }
        variant.payload = try applyKeys(variant.payloadKeys, to: payload)
        guard variant.payload.map(\.name) == payload.map(\.name) else {
            throw refusal("needs a key for every value of \(name), in their order")
        }
        return variant
    }

    private func keys(_ name: String) -> EnumDeclSyntax? {
        members.compactMap { $0.as(EnumDeclSyntax.self) }.first { $0.name.text == name }
    }

    private func applyKeys(_ name: String, to fields: [Field]) throws -> [Field] {
        guard let keys = keys(name) else { return fields }
        guard keys.memberBlock.members.allSatisfy({ $0.decl.is(EnumCaseDeclSyntax.self) }) else {
            throw refusal("needs \(name) to contain only cases")
        }
        var number = -1
        return try keys.cases.map { key in
            guard var field = fields.first(where: { $0.name == key.name.bare }) else {
                throw refusal("finds nothing for the key \(key.name.bare)")
            }
            let raw = key.rawValue?.value
            field.key = raw?.as(StringLiteralExprSyntax.self)?.trimmedDescription ?? "\"\(field.name)\""
            guard keys.firstInherited == "Int" else { return field }
            number =
                raw.map { $0.as(IntegerLiteralExprSyntax.self)?.representedLiteralValue ?? -1 } ?? number + 1
            guard 0...65_535 ~= number else { throw refusal("needs field numbers from 0 to 65,535") }
            field.number = number
            return field
        }
    }
}

func refusal(_ text: String) -> MacroExpansionErrorMessage { .init("@MessagePack " + text) }

extension TokenSyntax {
    fileprivate var bare: String { text.filter { $0 != "`" } }
}

extension TypeSyntax {
    fileprivate var spelling: String {
        self.as(ImplicitlyUnwrappedOptionalTypeSyntax.self).map { "\($0.wrappedType.trimmed)?" }
            ?? trimmedDescription
    }
}

extension VariableDeclSyntax {
    fileprivate var isStored: Bool {
        guard !modifiers.contains(where: { ["static", "lazy"].contains($0.name.text) }) else { return false }
        guard let block = bindings.first?.accessorBlock else { return true }
        guard case .accessors(let accessors) = block.accessors else { return false }
        return accessors.allSatisfy { ["willSet", "didSet"].contains($0.accessorSpecifier.text) }
    }
}

extension EnumDeclSyntax {
    fileprivate var cases: [EnumCaseElementSyntax] {
        memberBlock.members.compactMap { $0.decl.as(EnumCaseDeclSyntax.self) }.flatMap(\.elements)
    }

    fileprivate var firstInherited: String? {
        inheritanceClause?.inheritedTypes.first?.type.lastToken(viewMode: .sourceAccurate)?.text
    }

    fileprivate var hasRawValues: Bool {
        let name = firstInherited?.prefix { !$0.isNumber }
        return ["String", "Int", "UInt", "Float", "Double", "RawRepresentable"].contains(name)
            || cases.contains { $0.rawValue != nil }
    }
}
#endif
