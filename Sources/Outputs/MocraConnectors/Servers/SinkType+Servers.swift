internal import MocraConfiguration

extension SinkType {
    static let serverTypes: [SinkType] = ClientKind.allCases.map { kind in
        guard let form = kind.urlForm else {
            return SinkType(kind.rawValue, extensions: ["sqlite", "sqlite3", "db"]) { SQLiteSinkFactory(&$0) }
                .readingDestinations { destination throws(RegistryError) in
                    try SQLiteSinkFactory(destination: destination)
                }
        }
        return SinkType(kind.rawValue, schemes: [form.plainScheme, form.tlsScheme]) {
            ClientSinkFactory(kind, form, &$0)
        }
        .readingDestinations { destination throws(RegistryError) in
            try ClientSinkFactory(kind, form, destination: destination)
        }
    }
}
