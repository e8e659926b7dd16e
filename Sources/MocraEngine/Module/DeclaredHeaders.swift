/// What the engine must know about the headers that a declared module writes into its requests.
///
/// Names are in lower case.
struct DeclaredHeaders: Sendable {
    /// Those of the whole module.
    var shared: Set<String> = []
    /// Those that a step sets itself.
    var own: [NodeKey: Set<String>] = [:]
    /// Those with a `{{secret.…}}`.
    var secret: Set<String> = []

    /// Whether a request of this step has the header only because its module does.
    func isInherited(_ name: String, by step: NodeKey) -> Bool {
        shared.contains(name) && own[step]?.contains(name) != true
    }
}
