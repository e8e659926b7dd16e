internal import MocraConfiguration

extension SinkType {
    static let s3Types: [SinkType] = []
}
