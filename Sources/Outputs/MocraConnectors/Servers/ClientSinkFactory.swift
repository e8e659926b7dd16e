import CMocraClients
import MocraConfiguration

/// Opens the sinks of one server address.
struct ClientSinkFactory: SinkFactory {
    /// Nil if the URL is invalid, in which case the configuration has been rejected.
    var address: ClientAddress?
    var options: ClientOptions

    func makeSink(for context: SinkContext) -> any Sink {
        guard let address else { preconditionFailure("a sink with an invalid URL is never opened") }
        return ClientSink(address, options, context)
    }

    /// Connects and checks the destination, which also creates a missing table.
    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        guard let address else { return nil }
        var options = options
        options.timeoutMs = check.timeoutMs
        let connection = ClientConnection(address, options)
        var outcome = await connection.open()
        if outcome.status == .ok { outcome = await connection.check() }
        await connection.close()
        return outcome.status == .ok ? nil : "\(address.place): \(outcome.reason)"
    }
}

extension ClientSinkFactory {
    /// Reads an entry of `[[sinks]]`.
    init(_ kind: ClientKind, _ form: ClientKind.URLForm, _ settings: inout ComponentSettings) {
        self.init(address: nil, options: ClientOptions(&settings))
        let url = settings.string("url")
        let (user, passwordFile) = (settings.string("username"), settings.string("password_file"))
        options.credentials = .keys(user: user, passwordFile: passwordFile)
        options.caFile = settings.string("ca_file")
        do throws(RegistryError) {
            address = try ClientAddress(kind, form, url: url ?? "")
        } catch {
            settings.reject("url", error.description)
        }
        if let user, !ClientAddress.isName(user) {
            settings.reject("username", "accepted: a name without control characters")
        }
        if passwordFile != nil, user == nil, kind != .redis {
            settings.reject("password_file", "requires username")
        }
        if options.caFile != nil, address?.usesTLS == false {
            settings.reject("ca_file", "requires TLS: use \(form.tlsScheme):// in url")
        }
    }

    /// Reads a destination of `-o`.
    init(_ kind: ClientKind, _ form: ClientKind.URLForm, destination: SinkDestination) throws(RegistryError) {
        self.init(address: try ClientAddress(kind, form, url: destination.text), options: ClientOptions())
        if let path = destination.secretFile { options.credentials = .secretFile(path) }
        options.caFile = destination.caFile
    }
}
