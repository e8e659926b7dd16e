/// The input columns of a list that are copied into each row as top-level fields, for tabular output.
package struct ListColumns: Sendable {
    private var columns: [(name: String, field: String)] = []

    package init() {}

    /// A column whose name is taken, or is only a position, gets the prefix `input_`.
    ///
    /// - Parameter taken: The rows' other fields.
    package init(_ names: [String], beside taken: [String]) {
        // Databases and spreadsheets ignore case.
        var known = Set(taken.map { $0.lowercased() })
        for name in names {
            var field = name.hasPrefix("_") || name.allSatisfy(\.isNumber) ? "input_" + name : name
            while !known.insert(field.lowercased()).inserted { field = "input_" + field }
            columns.append((name, field))
        }
    }

    package var fields: [String] { columns.map(\.field) }

    /// - Parameter fields: Nil keeps all.
    package func only(_ fields: [String]?) -> ListColumns {
        var chosen = self
        chosen.columns.removeAll { fields?.contains($0.field) == false }
        return chosen
    }

    func write(_ input: ListInput, to writer: inout JSONWriter) {
        guard !columns.isEmpty, let cells = try? JSONDocument(input.columnsJSON).root else { return }
        for (name, field) in columns { writer.field(field, cells[name]?.text) }
    }
}
