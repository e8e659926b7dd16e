internal import MocraConfiguration

extension SinkType {
    static let serverTypes: [SinkType] = []
}
