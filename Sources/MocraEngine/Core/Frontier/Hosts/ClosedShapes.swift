package import MocraFastPath

/// The URL patterns that a host's trap guard has closed, apart from the guard.
package struct ClosedShapes: Sendable {
    private var machine: TrapGuardMachine = TrapGuardMachine()

    /// Nil without any.
    package init?(_ keys: [UInt64]) {
        guard !keys.isEmpty else { return nil }
        machine.close(keys)
    }

    package func refuses(_ url: WebURL, parent: WebURL?) -> Bool { machine.refuses(url, parent: parent) }
}

extension HostMachine {
    package var closedShapes: [UInt64] { traps.map { Array($0.closed) } ?? [] }
}
