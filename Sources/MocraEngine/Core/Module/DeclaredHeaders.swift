/// What the engine must know about the headers that a declared module writes into its requests.
///
/// Names are in lower case.
package struct DeclaredHeaders: Sendable {
    /// Those of the whole module.
    package var shared: Set<String> = []
    /// Those that a step sets itself.
    package var own: [NodeKey: Set<String>] = [:]
    /// Those with a `{{secret.…}}`.
    package var secret: Set<String> = []

    package init(shared: Set<String> = []) {
        self.shared = shared
    }

    /// Whether a request of this step has the header only because its module does.
    func isInherited(_ name: String, by step: NodeKey) -> Bool {
        shared.contains(name) && own[step]?.contains(name) != true
    }
}
