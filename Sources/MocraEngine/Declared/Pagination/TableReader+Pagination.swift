extension TableReader {
    /// Reads the `paginate` table of a step with this request.
    mutating func pagination(of request: DeclaredRequest, _ namespaces: [String: String])
        -> DeclaredPagination?
    {
        let (number, relation) = (text("page"), text("rel"))
        let expression = expression(namespaces, isNeeded: number == nil && relation == nil)
        let parameter = text("parameter")
        let (start, step) = (count("start", 0...Int(Int32.max)), count("step", 1...Int(Int32.max)))
        let max = count("max", 1...1_000_000)
        let location: DeclaredPagination.Location? = choice("in")
        let repeatsRequest = flag("repeat_request") ?? false
        if location != nil, number == nil, parameter == nil { fault("in", "requires page or parameter") }
        if location == .body, request.body?.hasParameters != true {
            fault("in", "\"body\" requires request.form or request.json")
        }
        if number == nil, start != nil || step != nil {
            fault(start == nil ? "step" : "start", "requires page")
        }
        let hasSelector = if case .rel? = expression { false } else { expression != nil }
        if relation != nil, number != nil || hasSelector {
            fault("rel", "cannot be combined with page or a selector")
        }
        finish()
        let way: DeclaredPagination.Way? =
            if let number {
                .number(PageCounter(parameter: number, start: start, step: step))
            } else if let relation {
                .relation(relation.lowercased())
            } else {
                expression.map { found in parameter.map { .cursor(found, parameter: $0) } ?? .link(found) }
            }
        return way.map {
            DeclaredPagination(way: $0, max: max, location: location, repeatsRequest: repeatsRequest)
        }
    }
}
