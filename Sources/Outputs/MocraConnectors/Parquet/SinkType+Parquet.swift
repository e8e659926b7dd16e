internal import MocraConfiguration

extension SinkType {
    static let parquetTypes: [SinkType] = [
        fileFormat("parquet") { path, rotateBytes, context in
            try EarlierOutput.sink(path: path, rotateBytes: rotateBytes, context)
                ?? ParquetSink(path: path, rotateBytes: rotateBytes, context: context)
        }
    ]
}
