import CMocraClients

/// A database or broker that mocra reaches through its client library.
enum ClientKind: String, CaseIterable, Sendable {
    case mariadb, mysql, sqlite, rabbitmq, mqtt, redis

    /// How a server's URLs are written.
    struct URLForm {
        let plainScheme: String
        let tlsScheme: String
        let plainPort: UInt16
        let tlsPort: UInt16
        /// What follows the host, for error messages.
        let path: String
    }

    /// Nil for SQLite, which has a path instead.
    var urlForm: URLForm? {
        switch self {
        case .mariadb, .mysql:
            URLForm(
                plainScheme: rawValue, tlsScheme: rawValue + "+tls", plainPort: 3_306, tlsPort: 3_306,
                path: "/DATABASE[/TABLE]")
        case .rabbitmq:
            URLForm(
                plainScheme: "amqp", tlsScheme: "amqps", plainPort: 5_672, tlsPort: 5_671,
                path: "[/VHOST]/QUEUE, or ?exchange=NAME[&routing_key=KEY] in place of /QUEUE")
        case .mqtt:
            URLForm(
                plainScheme: "mqtt", tlsScheme: "mqtts", plainPort: 1_883, tlsPort: 8_883,
                path: "/TOPIC, without the wildcards + and #, or a leading $")
        case .redis:
            URLForm(
                plainScheme: "redis", tlsScheme: "rediss", plainPort: 6_379, tlsPort: 6_379,
                path: "[/DATABASE_NUMBER]/STREAM, with a stream name that is not a number")
        case .sqlite: nil
        }
    }

    var driver: mocra_client_kind {
        switch self {
        case .mariadb, .mysql: .mariadb
        case .sqlite: .sqlite
        case .rabbitmq: .rabbitmq
        case .mqtt: .mqtt
        case .redis: .redis
        }
    }

    /// A likely cause of a timeout, other than a server that hangs.
    var timeoutHint: String? {
        switch self {
        case .sqlite: "another process may hold the write lock"
        case .rabbitmq: "the broker may have a memory or disk alarm"
        case .mariadb, .mysql, .mqtt, .redis: nil
        }
    }
}
