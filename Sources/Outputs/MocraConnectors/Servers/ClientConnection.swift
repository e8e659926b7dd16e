import CMocraClients
import MocraConfiguration
import Synchronization

/// One connection of a client library, with the thread that makes its blocking calls.
///
/// When a call times out or its task is cancelled, the socket is shut down and the caller stops waiting. A
/// thread that is stuck elsewhere, such as in a DNS lookup, cleans up by itself later.
final class ClientConnection: Sendable {
    struct Outcome: Sendable {
        var status: mocra_client_status
        var reason: String = ""
        /// Whether each item of the batch was acknowledged. Empty if that is unknown.
        var stored: [Bool] = []
        /// The result of `select`.
        var rows: [TableRow] = []
        /// The result of `position`.
        var position: Int = 0
    }

    /// The C client. Apart from `interrupt`, it is used only on the connection's thread.
    @safe private final class Client: @unchecked Sendable {
        private let handle: OpaquePointer
        private var password: String = ""

        init(_ address: ClientAddress, _ options: ClientOptions) {
            unsafe handle = mocra_client_new(
                address.kind.driver, Int32(address.port), address.usesTLS, Int32(clamping: options.timeoutMs))
            set(.host, address.host)
            set(.database, address.database)
            set(.target, address.target)
            set(.exchange, address.exchange)
            set(.authorities, options.caFile ?? "")
            set(.run, options.run)
            set(.upsert, options.upserts ? "1" : "")
        }

        deinit { unsafe mocra_client_free(handle) }

        func open(user: String, password: String) -> Outcome {
            self.password = password
            set(.user, user)
            set(.password, password)
            let status = unsafe mocra_client_open(handle)
            // `rejected` would blame an item, but none has been sent yet.
            return outcome(status == .rejected ? .refused : status)
        }

        func check() -> Outcome { outcome(unsafe mocra_client_check(handle)) }

        func send(_ items: [OutgoingItem]) -> Outcome {
            var bytes: [UInt8] = []
            bytes.reserveCapacity(items.reduce(0) { $0 + $1.identity.utf8.count + 1 + $1.json.count })
            var entries = items.map { item in
                let (offset, json) = (bytes.count, Self.validUTF8(item.json))
                bytes += item.identity.utf8
                bytes.append(0)
                bytes += json
                return mocra_client_item(
                    offset: offset, id_size: item.identity.utf8.count, json_size: json.count, is_stored: false
                )
            }
            var result = outcome(unsafe mocra_client_send(handle, bytes, &entries, items.count))
            result.stored = entries.map(\.is_stored)
            return result
        }

        func select(containing text: String, after id: String) -> Outcome {
            var result = outcome(unsafe mocra_client_select(handle, text, id, Int32(TableRow.chunkMax)))
            result.rows = TableRow.rows(in: unsafe String(cString: mocra_client_rows(handle)))
            return result
        }

        func position() -> Outcome {
            var result = outcome(unsafe mocra_client_position(handle))
            let row = unsafe String(cString: mocra_client_rows(handle))
            result.position = Int(row.drop { $0 != "\u{1F}" }.dropFirst().dropLast()) ?? 0
            return result
        }

        func interrupt() { unsafe mocra_client_interrupt(handle) }

        func close() { unsafe mocra_client_close(handle) }

        private func set(_ option: mocra_client_option, _ value: String) {
            unsafe mocra_client_set(handle, option, value)
        }

        private func outcome(_ status: mocra_client_status) -> Outcome {
            guard status != .ok else { return Outcome(status: .ok) }
            var reason = unsafe String(cString: mocra_client_reason(handle))
            // Masking a very short password would garble the message, and so reveal it.
            if password.count > 3 { reason = reason.replacing(password, with: Redaction.mask) }
            return Outcome(status: status, reason: HumanText.printable(reason))
        }

        /// A module can put raw bytes into an item, which a database would reject or fail to return.
        private static func validUTF8(_ json: [UInt8]) -> [UInt8] {
            do {
                _ = try UTF8Span(validating: json.span)
                return json
            } catch {
                return Array(String(decoding: json, as: UTF8.self).utf8)
            }
        }
    }

    /// How long an interrupted call may take to report which items were acknowledged.
    private static let graceMs: Int = 250
    private static let closeMs: Int = 2_000

    private let kind: ClientKind
    private let options: ClientOptions
    private let client: Client
    private let thread = NamedThread(name: "mocra-client")
    private let isInterrupted = Atomic<Bool>(false)

    /// Does not connect.
    init(_ address: ClientAddress, _ options: ClientOptions) {
        kind = address.kind
        self.options = options
        client = Client(address, options)
    }

    deinit {
        thread.post { [client] in client.close() }
        thread.stop()
    }

    /// Call it once. After this or any other call fails, only `close` may follow.
    func open() async -> Outcome {
        await run(limitMs: options.timeoutMs) { [client, kind, options] in
            do throws(TextFileError) {
                let (user, password) = try options.credentials.read(for: kind)
                return client.open(user: user, password: password)
            } catch {
                return Outcome(status: .refused, reason: error.description)
            }
        }
    }

    func check() async -> Outcome { await run(limitMs: options.timeoutMs) { [client] in client.check() } }

    func send(_ items: [OutgoingItem]) async -> Outcome {
        await run(limitMs: options.timeoutMs) { [client] in client.send(items) }
    }

    func select(containing text: String, after id: String) async -> Outcome {
        await run(limitMs: options.timeoutMs) { [client] in client.select(containing: text, after: id) }
    }

    func position() async -> Outcome {
        await run(limitMs: options.timeoutMs) { [client] in client.position() }
    }

    /// Waits briefly even in a cancelled task, so that SQLite can merge its log before the process exits.
    func close() async {
        let limitMs = isInterrupted.load(ordering: .relaxed) ? 0 : Self.closeMs
        let closing = Task {
            await run(limitMs: limitMs) { [client] in
                client.close()
                return Outcome(status: .ok)
            }
        }
        _ = await closing.value
    }

    private func run(limitMs: Int, _ call: @escaping @Sendable () -> Outcome) async -> Outcome {
        let (outcomes, continuation) = AsyncStream<Outcome>.makeStream()
        thread.post { continuation.yield(call()) }
        let timer = Task {
            try await Task.sleep(for: .milliseconds(limitMs))
            interrupt()
            try await Task.sleep(for: .milliseconds(Self.graceMs))
            continuation.finish()
        }
        defer { timer.cancel() }
        var stored: [Bool] = []
        for await outcome in outcomes {
            if outcome.status == .ok || !isInterrupted.load(ordering: .relaxed) { return outcome }
            stored = outcome.stored
            break
        }
        interrupt()
        let wait = Task.isCancelled ? "no response" : "no response within \(HumanText.duration(ms: limitMs))"
        return Outcome(
            status: .unavailable, reason: wait + (kind.timeoutHint.map { "; \($0)" } ?? ""), stored: stored)
    }

    private func interrupt() {
        isInterrupted.store(true, ordering: .relaxed)
        client.interrupt()
    }
}
