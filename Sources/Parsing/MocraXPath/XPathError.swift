/// Why an XPath expression was refused, or its evaluation failed.
package enum XPathError: Error, Equatable {
    /// Units: `offset` is in bytes.
    case invalid(offset: Int, reason: String)
    /// The evaluation reached its limit on steps or memory.
    case tooCostly
}
