internal import MocraConfiguration

extension SinkType {
    static let parquetTypes: [SinkType] = []
}
