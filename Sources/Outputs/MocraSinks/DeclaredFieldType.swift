/// What a module says about the values of an item field, for outputs that have typed columns.
package struct DeclaredFieldType: Sendable, Equatable {
    package enum Scalar: String, Sendable {
        case string, int, float, bool, time
    }

    package let field: String
    /// The type of the value, or of a list's elements. Nil if the field can have any.
    package let scalar: Scalar?
    package let isList: Bool

    package init(_ field: String, _ scalar: Scalar?, isList: Bool = false) {
        self.field = field
        self.scalar = scalar
        self.isList = isList
    }
}
