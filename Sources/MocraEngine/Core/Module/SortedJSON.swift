/// Writes JSON in one form, for comparisons: without white space, with sorted members, and with strings as
/// they read, so that it does not matter how they were escaped.
package enum SortedJSON {
    private enum Part {
        case value(JSONNode)
        case text(String)
    }

    /// - Parameter ignored: The names of the root's members to leave out.
    package static func text(of root: JSONNode, ignoring ignored: Set<String> = []) -> [UInt8] {
        var (bytes, ignored): ([UInt8], Set<String>) = ([], ignored)
        // Last part first. A document can be nested more deeply than the call stack allows.
        var pending: [Part] = [.value(root)]
        while let part = pending.popLast() {
            switch part {
            case .text(let text): bytes += text.utf8
            case .value(let node) where node.kind == .object:
                bytes += "{".utf8
                pending.append(.text("}"))
                let members = zip(node.names, node.elements).filter { !ignored.contains($0.0) }
                for (index, member) in members.sorted(by: { $0.0 > $1.0 }).enumerated() {
                    if index > 0 { pending.append(.text(",")) }
                    pending += [.value(member.1), .text("\"\(member.0)\":")]
                }
            case .value(let node) where node.kind == .array:
                bytes += "[".utf8
                pending.append(.text("]"))
                for (index, element) in node.elements.reversed().enumerated() {
                    if index > 0 { pending.append(.text(",")) }
                    pending.append(.value(element))
                }
            case .value(let node): bytes += (node.kind == .string ? "\"\(node.text)\"" : node.text).utf8
            }
            ignored = []
        }
        return bytes
    }
}
