internal import MocraJSON

/// Reads the values of a JSON object exactly: it refuses repeated names and lone surrogates.
///
/// Complexity: a lookup is O(1) if members are requested in document order, and O(n) otherwise.
struct JSONReader: ~Escapable {
    /// The maximum nesting depth of arrays and objects.
    private static let depthMax = 128
    /// Up to this many members, comparing names pairwise is faster than building a set.
    private static let comparedMax = 48

    private let input: Span<UInt8>
    private var nodes: [JSONIndex.Node] = []
    /// The node that is read next.
    private var position = 0
    /// The name at which the next lookup begins.
    private var nextName = 1

    @_lifetime(copy input)
    init(_ input: Span<UInt8>) { self.input = input }

    /// Whether a text is an object that can be a member's value.
    static func isEmbeddable(_ text: Span<UInt8>) -> Bool {
        (try? index(text, depthMax: depthMax - 1).count) != nil
    }

    private static func index(_ input: Span<UInt8>, depthMax: Int = depthMax) throws(EnvelopeError)
        -> JSONIndex
    {
        guard isUTF8(input) else { throw .json(.invalidString, offset: 0) }
        var index = JSONIndex()
        do throws(JSONIndex.SyntaxError) {
            try index.parse(input, depthMax: depthMax)
        } catch {
            throw .json(JSONFault(error.problem), offset: error.offset)
        }
        guard index[0].kind == .object else { throw .json(.unexpected, offset: 0) }
        if let offset = JSONString.loneSurrogate(in: input) { throw .json(.invalidString, offset: offset) }
        return index
    }

    /// Checks the whole text. Call it first.
    mutating func begin() throws(EnvelopeError) {
        let index = try Self.index(input)
        nodes = (0..<index.count).map { index[$0] }
        var seen = Set<[UInt8]>()
        let isLarge = index[0].count > Self.comparedMax
        try index.forEachMember { name, value throws(EnvelopeError) in
            let isNew = input.withMeaning(of: name) { name in
                isLarge ? seen.insert(Array(copying: name)).inserted : self.value(of: name, from: 1) == value
            }
            guard isNew else { throw .json(.duplicateName, offset: index[value].source.lowerBound) }
        }
    }

    private func fault(_ fault: JSONFault) -> EnvelopeError {
        .json(fault, offset: nodes[position].source.lowerBound)
    }

    // MARK: Members

    func contains(_ name: String) -> Bool { value(of: name) != nil }

    /// Moves to the value of a member. Returns false if there is none.
    mutating func seek(_ name: String) -> Bool {
        guard let value = value(of: name) else { return false }
        position = value
        nextName = nodes[value].next
        return true
    }

    private func value(of name: String) -> Int? {
        var name = name
        return name.withUTF8 { unsafe value(of: $0.span, from: nextName) }
    }

    private func value(of name: Span<UInt8>, from start: Int) -> Int? {
        var node = start
        for _ in 0..<nodes[0].count {
            if node == nodes.count { node = 1 }
            if input.withMeaning(of: nodes[node], { $0.count == name.count && $0.compared(with: name) == 0 })
            {
                return node + 1
            }
            node = nodes[node + 1].next
        }
        return nil
    }

    // MARK: Values

    mutating func readString() throws(EnvelopeError) -> String {
        let node = try take(.string)
        return input.withMeaning(of: node) { String(checked: $0) }
    }

    mutating func readBool() throws(EnvelopeError) -> Bool {
        try take(nodes[position].kind == .true ? .true : .false).kind == .true
    }

    /// Only digits are accepted, not a fraction or an exponent.
    mutating func readInteger<Value: FixedWidthInteger>(as type: Value.Type) throws(EnvelopeError) -> Value {
        let node = try take(.number)
        guard let value = Value(String(checked: input.extracting(node.content))) else {
            throw .json(.mismatch, offset: node.content.lowerBound)
        }
        return value
    }

    /// Moves to an array's first element, and returns their number.
    mutating func readArrayHeader() throws(EnvelopeError) -> Int { try take(.array).count }

    /// The next value as it is written.
    var source: [UInt8] { Array(copying: input.extracting(nodes[position].source)) }

    private mutating func take(_ kind: JSONIndex.Kind) throws(EnvelopeError) -> JSONIndex.Node {
        guard nodes[position].kind == kind else { throw fault(.mismatch) }
        position += 1
        return nodes[position - 1]
    }
}

extension JSONFault {
    fileprivate init(_ problem: JSONIndex.SyntaxError.Problem) {
        self =
            switch problem {
            case .unexpected: .unexpected
            case .truncated: .truncated
            case .badString: .invalidString
            case .tooDeep: .tooDeep
            case .trailing: .trailing
            }
    }
}
