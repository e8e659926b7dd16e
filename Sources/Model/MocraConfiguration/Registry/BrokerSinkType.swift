import MocraFastPath

extension SinkType {
    /// The type of a Kafka or NATS sink. `kafka+tls://` and `nats+tls://` connect with TLS.
    package static func broker(
        _ kind: BrokerKind, factory: @escaping @Sendable (BrokerSinkDeclaration) -> any SinkFactory
    ) -> SinkType {
        SinkType(kind.rawValue, prefixes: ["\(kind.rawValue)://", "\(kind.rawValue)+tls://"]) { entry in
            guard let declaration = BrokerSinkDeclaration(kind, entry) else { return nil }
            var sink = ConfiguredSink(type: kind.rawValue, factory(declaration), definition: declaration)
            sink.isEnabled = declaration.isEnabled
            return sink
        } readDestination: { destination throws(RegistryError) in
            BrokerURLFactory(
                declaration: try BrokerSinkDeclaration(kind, destination), secretFile: destination.secretFile,
                factory: factory)
        }
    }
}

extension BrokerSinkDeclaration {
    /// Reads `SCHEME://HOST[:PORT][,HOST…]/TOPIC`.
    fileprivate init(_ kind: BrokerKind, _ destination: SinkDestination) throws(RegistryError) {
        let scheme = destination.text.prefix { $0 != ":" }.lowercased()
        let rest = destination.text.dropFirst(scheme.count + "://".count)
        guard !rest.contains("@") else {
            throw RegistryError(
                "\(scheme):// does not accept credentials; put USER:PASSWORD in a file, and pass it as"
                    + " --output-secret")
        }
        let hosts = rest.prefix { $0 != "/" }
        self.init(kind, topic: String(rest.dropFirst(hosts.count + 1)))
        let port = kind == .kafka ? 9_092 : 4_222
        let addresses = hosts.split(separator: ",", omittingEmptySubsequences: false).map { host in
            host.contains(":") && !host.hasSuffix("]") ? String(host) : "\(host):\(port)"
        }
        guard addresses.allSatisfy({ (try? WebURL("http://\($0)/"))?.requestTarget == "/" }),
            Self.isTopic(topic)
        else {
            throw RegistryError(
                "\(Redaction.text(destination.text).debugDescription): expected"
                    + " \(scheme)://HOST[:PORT]/TOPIC, with a topic of letters, digits, _ and -, in parts"
                    + " separated by dots")
        }
        let usesTLS = scheme.hasSuffix("+tls")
        let caFile = usesTLS ? destination.caFile : nil
        switch kind {
        case .kafka: (kafka.brokers, kafka.tls, kafka.caFile) = (addresses, usesTLS, caFile)
        case .nats:
            nats.url = addresses.map { "nats://\($0)" }.joined(separator: ",")
            (nats.tls, nats.caFile) = (usesTLS, caFile)
        }
    }
}

/// Adds the credentials from `--output-secret` when the sink is opened.
private struct BrokerURLFactory: SinkFactory {
    var declaration: BrokerSinkDeclaration
    var secretFile: String?
    var factory: @Sendable (BrokerSinkDeclaration) -> any SinkFactory

    func makeSink(for context: SinkContext) throws -> any Sink {
        var sink = declaration
        switch (sink.kind, try credentials()) {
        case (.kafka, (let user, let secret)): (sink.kafka.username, sink.kafka.password) = (user, secret)
        case (.nats, (nil, let secret)): sink.nats.token = secret
        case (.nats, (let user, let secret)): (sink.nats.username, sink.nats.password) = (user, secret)
        }
        return try factory(sink).makeSink(for: context)
    }

    /// Reads `USER:PASSWORD`, or a NATS token.
    private func credentials() throws(SinkError) -> (user: String?, secret: String?) {
        guard let secretFile else { return (nil, nil) }
        let line: Substring
        do throws(TextFileError) {
            line = try TextFile(path: secretFile).text.split(whereSeparator: \.isNewline).first ?? ""
        } catch {
            throw .refused(place: declaration.topic, reason: error.description)
        }
        if let colon = line.firstIndex(of: ":") {
            return (String(line[..<colon]), String(line[colon...].dropFirst()))
        }
        guard declaration.kind == .nats, !line.isEmpty else {
            throw .refused(
                place: declaration.topic,
                reason: "the first line of the --output-secret file must be USER:PASSWORD")
        }
        return (nil, String(line))
    }
}
