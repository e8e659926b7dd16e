import CMocraClients
import MocraConfiguration
import MocraFastPath
import Synchronization

/// Delivers items to a database or broker through its client library.
final class ClientSink: ServerSink, UpsertingSink, DatabaseFileSink {
    private static let pagesMax: Int = 64
    private static let batchBytesMax: Int = 4 << 20

    let name: String
    let databasePath: String?
    let sender: ItemSender
    private let receiver: ClientReceiver
    private let hasTable: Bool

    /// Does not load the library or connect before the first batch.
    init(_ address: ClientAddress, _ options: ClientOptions, _ context: SinkContext) {
        var sending = ItemSenderOptions()
        (sending.itemsMax, sending.bytesMax) = (options.batch, Self.batchBytesMax)
        sending.refusedFile = context.refusedFile
        sending.schedule = .fullJitter(baseMs: options.retryBaseMs, maxMs: options.retryMaxMs)
        sending.breaker.openMs = min(sending.breaker.openMs, options.retryMaxMs)
        sending.breaker.openMsMax = options.retryMaxMs
        // `SinkNames` recognises a path after a colon, and lets the state directory move.
        name = address.kind == .sqlite ? "sqlite \(address.target):\(address.database)" : address.place
        databasePath = address.kind == .sqlite ? address.database : nil
        receiver = ClientReceiver(address, options)
        hasTable = address.kind.driver == .sqlite || address.kind.driver == .mariadb
        sender = ItemSender(
            receiver, capacity: Self.pagesMax, options: sending, onTrouble: context.reportTrouble)
    }

    func enableUpserts() -> Bool {
        receiver.upserts.store(hasTable, ordering: .relaxed)
        return hasTable
    }

    var upserts: Bool { receiver.upserts.load(ordering: .relaxed) }

    func rows(containing text: String, after id: String) async throws(TableReadError) -> [TableRow] {
        let outcome = await receiver.use { await $0.select(containing: text, after: id) }
        guard outcome.status == .ok else { throw TableReadError(receiver.place, reason: outcome.reason) }
        return outcome.rows
    }

    var databasePosition: Int { receiver.position.load(ordering: .relaxed) }

    func missingItems(of run: RunIdentifier, at expected: Int) async -> Int {
        guard let databasePath else { return 0 }
        return await receiver.track(
            "\(run)", expected: expected, exists: ExistingFile.hasContent(databasePath))
    }

    func write(_ items: ItemBatch) async throws(SinkError) { try await sender.write(items) }

    /// Returns when the server has acknowledged every item. It cannot be rewound.
    func commit() async throws(SinkError) -> UInt64? {
        try await sender.flush()
        return nil
    }

    func close() async throws(SinkError) {
        try await sender.close()
        if let reason = await receiver.disturbance { throw .refused(place: receiver.place, reason: reason) }
    }
}

/// Keeps a connection open, and turns its outcomes into receipts.
private actor ClientReceiver: ItemReceiver {
    /// Nothing keeps an idle connection alive, so a server or firewall may have dropped an older one.
    private static let idleMax: Duration = .seconds(30)

    nonisolated let place: String
    private let address: ClientAddress
    nonisolated let upserts = Atomic<Bool>(false)
    /// At most the position that the file has.
    nonisolated let position: Atomic<Int> = Atomic(0)
    private var options: ClientOptions
    private var connection: ClientConnection?
    private var watch: DatabaseWatch?
    private var usedAt: ContinuousClock.Instant = .now
    private var isInUse: Bool = false
    private var earlierDisturbance: String?
    private var hasDelivered: Bool = false
    /// The acknowledged items of a batch that failed in part. The sender repeats the whole batch.
    private var stored: Set<String> = []

    init(_ address: ClientAddress, _ options: ClientOptions) {
        place = address.place
        self.address = address
        self.options = options
        watch = DatabaseWatch(address)
    }

    /// How the file was disturbed when a connection last closed, or is now.
    var disturbance: String? { earlierDisturbance ?? watch?.disturbance }

    /// Keeps the run's position from now on. Returns by how much the file is behind.
    func track(_ run: String, expected: Int, exists: Bool) async -> Int {
        options.run = run
        let outcome = exists ? await use { await $0.position() } : ClientConnection.Outcome(status: .ok)
        // The first delivery reports a file that cannot be read.
        let found = outcome.status == .ok ? outcome.position : expected
        position.store(found, ordering: .relaxed)
        return max(0, expected - found)
    }

    func take(_ items: [OutgoingItem]) async -> ItemReceipt {
        if let disturbance { return .refused(disturbance) }
        let isUpsert = upserts.load(ordering: .relaxed)
        var unsent = stored.isEmpty ? items : items.filter { !stored.contains($0.identity) }
        if isUpsert { unsent = items.currentRows }
        var outcome = ClientConnection.Outcome(status: .ok)
        if !unsent.isEmpty { outcome = await use { [unsent] in await $0.send(unsent) } }
        if let disturbance { return .refused(disturbance) }
        if outcome.status != .ok {
            for (item, isStored) in zip(unsent, outcome.stored) where isStored && !isUpsert {
                stored.insert(item.identity)
            }
        }
        switch outcome.status {
        case .ok:
            if !stored.isEmpty { stored.subtract(items.lazy.map(\.identity)) }
            hasDelivered = true
            position.add(unsent.count, ordering: .relaxed)
            return .taken
        case .unavailable: return .failed(outcome.reason)
        case .rejected: return .unfit(outcome.reason)
        // Settings that worked before are probably being changed, so the run waits for them.
        case .refused: return hasDelivered ? .failed(outcome.reason) : .refused(outcome.reason)
        }
    }

    func close() async {
        // Closing writes a checkpoint, which would give a file that was cut its length again.
        earlierDisturbance = disturbance
        let old = connection.take()
        await old?.close()
    }

    /// Makes one call at a time on an open connection, and closes the connection if the call fails.
    func use(_ call: @Sendable (ClientConnection) async -> ClientConnection.Outcome) async
        -> ClientConnection.Outcome
    {
        // Only a recrawl that reads its table ever competes with the sender.
        while isInUse {
            guard (try? await Task.sleep(for: .milliseconds(5))) != nil else {
                return ClientConnection.Outcome(status: .unavailable, reason: "no response")
            }
        }
        isInUse = true
        if address.kind != .sqlite, usedAt.duration(to: .now) > Self.idleMax { await close() }
        defer { (isInUse, usedAt) = (false, .now) }
        options.upserts = upserts.load(ordering: .relaxed)
        let current = connection ?? ClientConnection(address, options)
        var outcome = ClientConnection.Outcome(status: .ok)
        if connection == nil {
            connection = current
            outcome = await current.open()
            if outcome.status == .ok { watch = watch ?? DatabaseWatch(address) }
        }
        if outcome.status == .ok { outcome = await call(current) }
        if outcome.status != .ok { await close() }
        return outcome
    }
}
