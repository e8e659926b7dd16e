internal import MocraCluster
internal import MocraEngine
internal import MocraFastPath

/// `-o kafka://HOST/TOPIC` or `-o nats://HOST/SUBJECT`. `kafka+tls` and `nats+tls` connect with TLS.
struct BrokerOutput: Equatable {
    private let kind: BrokerKind
    private let usesTLS: Bool
    private let addresses: [String]
    private let topic: String

    /// Nil if the output has another scheme. Throws `Ending` if the rest is invalid.
    init?(_ output: String) throws {
        guard let separator = output.firstRange(of: "://") else { return nil }
        let scheme = output[..<separator.lowerBound].lowercased()
        usesTLS = scheme.hasSuffix("+tls")
        guard let kind = BrokerKind(rawValue: String(scheme.dropLast(usesTLS ? 4 : 0))) else { return nil }
        self.kind = kind
        let rest = output[separator.upperBound...]
        guard !rest.contains("@") else {
            throw Ending(
                Ending.wrongUse,
                "-o \(scheme):// does not accept credentials; put USER:PASSWORD in a file,"
                    + " and pass it as --output-secret"
            )
        }
        let hosts = rest.prefix { $0 != "/" }
        topic = String(rest.dropFirst(hosts.count + 1))
        let port = kind == .kafka ? 9_092 : 4_222
        addresses = hosts.split(separator: ",", omittingEmptySubsequences: false).map { host in
            host.contains(":") && !host.hasSuffix("]") ? String(host) : "\(host):\(port)"
        }
        guard addresses.allSatisfy({ (try? WebURL("http://\($0)/"))?.requestTarget == "/" }),
            BrokerSinkDeclaration.isTopic(topic)
        else {
            throw Ending(
                Ending.wrongUse,
                "-o \(Redaction.text(output).debugDescription): expected \(scheme)://HOST[:PORT]/TOPIC,"
                    + " with a topic of letters, digits, _ and -, in parts separated by dots")
        }
    }

    func sink(_ plan: CrawlPlan, refusedFile: String?, onTrouble: @escaping @Sendable (String?) -> Void)
        throws(SinkError) -> any Sink
    {
        var sink = BrokerSinkDeclaration(kind, topic: topic)
        let (user, secret) = try credentials(in: plan.outputSecret)
        let caFile = usesTLS ? plan.caFile : nil
        switch kind {
        case .kafka:
            sink.kafka.brokers = addresses
            (sink.kafka.tls, sink.kafka.caFile) = (usesTLS, caFile)
            (sink.kafka.username, sink.kafka.password) = (user, secret)
        case .nats:
            sink.nats.url = addresses.map { "nats://\($0)" }.joined(separator: ",")
            (sink.nats.tls, sink.nats.caFile) = (usesTLS, caFile)
            if user == nil {
                sink.nats.token = secret
            } else {
                (sink.nats.username, sink.nats.password) = (user, secret)
            }
        }
        let reports = BrokerSink.Reports(
            onTrouble: onTrouble, onWarning: { Terminal.printError("mocra: \($0)") })
        return try BrokerSink(sink, refusedFile: refusedFile, reports: reports)
    }

    /// Reads `USER:PASSWORD`, or a NATS token.
    private func credentials(in path: String?) throws(SinkError) -> (user: String?, secret: String?) {
        guard let path else { return (nil, nil) }
        let line: Substring
        do throws(TextFileError) {
            line = try TextFile(path: path).text.split(whereSeparator: \.isNewline).first ?? ""
        } catch {
            throw .refused(place: topic, reason: error.description)
        }
        if let colon = line.firstIndex(of: ":") {
            return (String(line[..<colon]), String(line[colon...].dropFirst()))
        }
        guard kind == .nats, !line.isEmpty else {
            throw .refused(
                place: topic, reason: "the first line of the --output-secret file must be USER:PASSWORD")
        }
        return (nil, String(line))
    }
}
