#if Macros
import SwiftSyntax
import SwiftSyntaxMacros

/// What the macro knows about a type. It refuses one whose Codable form the syntax does not show.
struct Schema {
    enum Kind { case structure, enumeration, rawEnumeration }

    private(set) var kind = Kind.structure
    /// The properties or cases, in the order of their keys.
    private(set) var fields: [Field] = []
    /// The key of a union's tag, as a string literal.
    private(set) var tag: String?
    private let members: [DeclSyntax]
    private var options: [String] = []
    /// The generic parameters that are not declared to be `Codable`.
    private let openParameters: [String]

    init(_ declaration: some DeclGroupSyntax, _ attribute: AttributeSyntax) throws {
        members = declaration.memberBlock.members.map(\.decl)
        let generics = declaration.asProtocol((any WithGenericParametersSyntax).self)?.genericParameterClause
        openParameters = (generics?.parameters ?? []).filter { $0.inheritedType?.namesCodable != true }
            .map(\.name.text)
        for argument in attribute.arguments?.as(LabeledExprListSyntax.self) ?? [] { try take(argument) }
        guard tag == nil || !isRustEnum else { throw refusal("takes a tag or .rustEnum, not both") }
        try members.forEach(Self.check)
        if declaration.is(StructDeclSyntax.self) {
            guard !isRustEnum else { throw refusal("takes .rustEnum only on an enum") }
            guard tag == nil else { throw refusal("takes a tag only on an enum") }
            fields = try members.compactMap { $0.as(VariableDeclSyntax.self) }.flatMap(properties)
        } else if let declaration = declaration.as(EnumDeclSyntax.self) {
            guard !declaration.hasRawValues else {
                guard options.isEmpty, tag == nil else {
                    throw refusal("takes no options on an enum with raw values")
                }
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
    var isExplicitNil: Bool { options.contains("explicitNil") }
    /// Whether an option makes the bytes differ from those that Codable's containers write.
    var hasLayout: Bool { tag != nil || options.contains { $0 != "snakeCase" } }

    /// The conditions of the conformance: the generic parameters that the fields need to be `Codable`.
    var whereClause: String {
        let read = (fields + fields.flatMap(\.payload)).filter { !$0.isConstant }
        let needed = openParameters.filter(read.flatMap(\.codableNames).contains)
        return needed.isEmpty ? "" : " where " + needed.map { "\($0): Swift.Codable" }.joined(separator: ", ")
    }

    /// The conditions of an initializer. An enum's are members, so the extension's do not cover them.
    var initializerClause: String { kind == .enumeration ? whereClause : "" }

    /// The constants that Codable would warn about. Listing one in `CodingKeys` shows that it is intended.
    var unreadConstants: [PatternBindingSyntax] {
        guard kind == .structure, !declares(keys: "CodingKeys") else { return [] }
        return members.compactMap { $0.as(VariableDeclSyntax.self) }
            .filter { $0.isStored && $0.bindingSpecifier.text == "let" }
            .flatMap(\.bindings).filter { $0.initializer != nil }
    }

    /// The field that holds a union's tag.
    var tagField: Field? {
        guard let tag else { return nil }
        var field = Field(name: "", key: "")
        field.key = tag
        field.isConstant = true
        return field
    }

    /// The literal that stands for a case in a union's tag.
    func tagValue(of variant: Field) -> String {
        (options.contains("fieldNumbers") ? variant.number : nil).map(String.init) ?? variant.key
    }

    func declares(keys name: String) -> Bool { keys(name) != nil }

    /// The argument with the options, in which `isArray` overrides the type's own choice.
    func optionsArgument(isArray: Bool? = nil) -> String {
        let names =
            ((isArray ?? options.contains("array")) ? [".array"] : [])
            + (options.contains("fieldNumbers") ? [".fieldNumbers"] : [])
        return "options: [\(names.joined(separator: ", "))]"
    }

    private mutating func take(_ argument: LabeledExprSyntax) throws {
        if argument.label?.text == "tag" {
            guard let literal = argument.expression.as(StringLiteralExprSyntax.self) else {
                throw refusal("needs the tag written out as a string")
            }
            tag = literal.trimmedDescription
            return
        }
        guard let name = argument.expression.as(MemberAccessExprSyntax.self)?.declName.baseName.text,
            ["array", "fieldNumbers", "snakeCase", "rustEnum", "explicitNil"].contains(name)
        else { throw refusal("needs each option written out, such as .array") }
        options.append(name)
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
            field.codableNames = binding.typeAnnotation?.type.codableNames ?? []
            field.initialValue = binding.initializer == nil ? nil : "self.`\(name)`"
            field.isConstant = binding.initializer != nil && declaration.bindingSpecifier.text == "let"
            return field
        }
    }

    private func variant(_ element: EnumCaseElementSyntax) throws -> Field {
        let name = element.name.bare
        let capitalized = name.prefix(1).uppercased() + name.dropFirst()
        let isForeign = isRustEnum || tag != nil
        var variant =
            isForeign && !options.contains("snakeCase") ? Field(name: name, key: capitalized) : field(name)
        var payload = (element.parameterClause?.parameters ?? []).enumerated().map { index, parameter in
            let label = parameter.firstName.map(\.bare).flatMap { $0 == "_" ? nil : $0 }
            let name = label ?? "_\(index)"
            var value = Field(name: name, key: isForeign ? Field.snakeCase(name) : name)
            value.label = label
            value.type = parameter.type.spelling
            value.codableNames = parameter.type.codableNames
            value.initialValue = parameter.defaultValue?.value.trimmedDescription
            return value
        }
        if options.contains("snakeCase"), !isForeign, !declares(keys: variant.payloadKeys) {
            payload = Self.withSnakeCaseKeys(payload)
        }
        variant.payload = try applyKeys(variant.payloadKeys, to: payload)
        guard variant.payload.map(\.name) == payload.map(\.name) else {
            throw refusal("needs a key for every value of \(name), in their order")
        }
        if tag != nil { try checkTagged(variant) }
        return variant
    }

    /// Earlier releases wrote the labels unchanged, so those remain as aliases. Labels that would collide
    /// keep their spelling.
    private static func withSnakeCaseKeys(_ payload: [Field]) -> [Field] {
        let keys = payload.map { Field.snakeCase($0.name) }
        return zip(payload, keys).map { field, key in
            guard key != field.name, keys.count(where: { $0 == key }) == 1 else { return field }
            var field = field
            field.alias = field.key
            field.key = "\"\(key)\""
            return field
        }
    }

    private func checkTagged(_ variant: Field) throws {
        let payload = variant.payload
        guard !payload.contains(where: { $0.key == tag }) else {
            throw refusal("finds the tag's key among the values of \(variant.name)")
        }
        guard payload.allSatisfy({ $0.number == nil }) else {
            throw refusal("cannot number the values of \(variant.name), because the enum has a tag")
        }
        let isNamed = payload.allSatisfy { $0.label != nil } || declares(keys: variant.payloadKeys)
        guard isNamed || payload.isNewtype || options.contains("array") else {
            throw refusal("needs a label for every value of \(variant.name), or the option .array")
        }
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
    fileprivate var namesCodable: Bool {
        tokens(viewMode: .sourceAccurate).contains { ["Codable", "MessagePackCodable"].contains($0.text) }
    }

    /// The type's identifiers if it is made of standard containers. Another generic type, such as a typed
    /// identifier, may be `Codable` although its arguments are not.
    fileprivate var codableNames: [String] {
        let words = tokens(viewMode: .sourceAccurate).map(\.text)
        let containers = ["Array", "ContiguousArray", "Dictionary", "Optional", "Set"]
        let isPlain = zip(words, words.dropFirst()).allSatisfy {
            $1 != "." && ($1 != "<" || containers.contains($0))
        }
        return isPlain ? words : []
    }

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
