/// The runs that a pause affects.
package enum PauseScope: Sendable, Hashable, Codable, CustomStringConvertible {
    /// All runs of the node.
    case node
    /// The runs of a module.
    case module(String)

    /// Reads `node` and `module:NAME`; `namespace` also reads as `node`, which is its effect on each node.
    package init?(_ text: String) {
        switch text {
        case "node", "namespace": self = .node
        default:
            guard text.utf8.starts(with: "module:".utf8), text.utf8.count > 7 else { return nil }
            self = .module(String(Substring(text.utf8.dropFirst(7))))
        }
    }

    /// The pause that affects a run of these modules, if any.
    init?(of modules: [String], among paused: Set<PauseScope>) {
        guard let scope = ([.node] + modules.map(PauseScope.module)).first(where: paused.contains) else {
            return nil
        }
        self = scope
    }

    package var description: String {
        switch self {
        case .node: "node"
        case .module(let name): "module:\(name)"
        }
    }
}
