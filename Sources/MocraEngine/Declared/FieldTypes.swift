// The types of item fields, as far as they are known before a run.

extension DeclaredModule {
    /// One entry for each field of each step that emits items.
    package var fieldTypes: [DeclaredFieldType] {
        nodes.filter(\.emits).flatMap(\.fields).map { field in
            let isList = field.kind == .list
            let scalar: DeclaredFieldType.Scalar? =
                switch isList ? field.elementKind : field.kind {
                case .string, .url: .string
                case .int: .int
                case .float: .float
                case .bool: .bool
                case .time: .time
                case .list, .file, nil: nil
                }
            return DeclaredFieldType(field.name, scalar, isList: isList)
        }
    }
}

extension SiteModule {
    /// One entry for each of `itemFields`.
    package static var fieldTypes: [DeclaredFieldType] {
        itemFields.map { field in
            switch field {
            case "status", "depth", "bytes", "wire_bytes", "links", "fetch_ms": DeclaredFieldType(field, .int)
            case "truncated": DeclaredFieldType(field, .bool)
            case "fetched_at": DeclaredFieldType(field, .time)
            default: DeclaredFieldType(field, .string, isList: field == "redirect_chain")
            }
        }
    }
}
