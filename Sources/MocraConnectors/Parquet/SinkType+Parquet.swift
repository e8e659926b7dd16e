internal import MocraConfiguration

extension SinkType {
    static let parquetTypes: [SinkType] = [
        fileFormat("parquet") { path, rotateBytes, context in
            try ParquetSink(path: path, rotateBytes: rotateBytes, context: context)
        }
    ]
}
