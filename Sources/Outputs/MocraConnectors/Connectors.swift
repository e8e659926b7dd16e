public import MocraConfiguration

extension SinkType {
    /// The sinks for Parquet, S3, MariaDB and MySQL, SQLite, RabbitMQ, MQTT and Redis Streams.
    ///
    /// ```swift
    /// for type in SinkType.connectors { try layers.registry.register(type) }
    /// ```
    public static let connectors: [SinkType] = parquetTypes + s3Types + serverTypes
}
