// Reading and setting one parameter of a form or JSON body, for pagination.

extension DeclaredRequest.Body {
    /// False for a body of plain text.
    var hasParameters: Bool { if case .text = self { false } else { true } }

    /// The declared value; null if only the JSON object that would contain it is declared.
    func value(of name: String, _ input: DeclaredInput) throws(DeclaredError) -> DeclaredValue? {
        switch self {
        case .text: return nil
        case .form(let members): return try members.first { $0.name == name }?.value.value(input, page: nil)
        case .json(let body):
            let path = body.path(to: name)
            switch body[path] {
            case .value(let value)?: return value
            case .template(let template)?: return try template.value(input, page: nil)
            case .array?, .object?: return .null
            case nil: return path.count > 1 && body[path.dropLast()] != nil ? .null : nil
            }
        }
    }

    func setting(_ name: String, to value: DeclaredValue) -> Self {
        switch self {
        case .text: return self
        case .form(var members):
            let member = (name, DeclaredTemplate(literal: value.text))
            if let index = members.firstIndex(where: { $0.name == name }) {
                members[index] = member
            } else {
                members.append(member)
            }
            return .form(members)
        case .json(let body): return .json(body.setting(body.path(to: name), to: value))
        }
    }
}

extension DeclaredBody {
    /// An array's elements are named by their index.
    private var children: [(name: String, value: DeclaredBody)] {
        switch self {
        case .object(let members): members
        case .array(let values): values.enumerated().map { ("\($0)", $1) }
        case .value, .template: []
        }
    }

    /// A name is a top-level key, the only nested key of that name, or a path such as `variables.after`.
    fileprivate func path(to name: String) -> ArraySlice<String> {
        let found = paths(to: name)
        if found.contains([name]) { return [name] }
        if found.count == 1 { return found[0][...] }
        return name.split(separator: ".", maxSplits: Self.depthMax, omittingEmptySubsequences: false).map {
            String($0)
        }[...]
    }

    private func paths(to name: String) -> [[String]] {
        children.flatMap { child -> [[String]] in
            child.name == name ? [[name]] : child.value.paths(to: name).map { [child.name] + $0 }
        }
    }

    fileprivate subscript(path: ArraySlice<String>) -> DeclaredBody? {
        guard let name = path.first else { return self }
        return children.first { $0.name == name }?.value[path.dropFirst()]
    }

    fileprivate func setting(_ path: ArraySlice<String>, to value: DeclaredValue) -> DeclaredBody {
        guard let name = path.first else { return .value(value) }
        var members = children
        let index = members.firstIndex { $0.name == name } ?? members.count
        if index == members.count { members.append((name, .object([]))) }
        members[index].value = members[index].value.setting(path.dropFirst(), to: value)
        if case .array = self { return .array(members.map(\.value)) }
        return .object(members)
    }
}
