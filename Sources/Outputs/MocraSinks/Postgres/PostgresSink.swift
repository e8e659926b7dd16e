// `ItemSender` does the batching and the retries, and `PostgresConnection` wraps libpq.

import MocraFastPath
import Synchronization

/// Inserts each item into a table once, with one transaction per batch.
///
/// The table has the identity of an item as its key, the item, and the time of its insertion:
///
/// ```sql
/// CREATE TABLE items (id text PRIMARY KEY, item jsonb NOT NULL, inserted_at timestamptz NOT NULL DEFAULT
/// now())
/// ```
///
/// The table is created if it is missing. An item that is repeated after a lost connection or a crash has the
/// same id, and changes nothing. While the server is down, the crawl waits and reconnects with backoff. A
/// persistent run stores the items until the server has committed them.
public final class PostgresSink: Sink, ServerSink, UpsertingSink {
    /// The sink's settings, all of which have defaults.
    public struct Options: Sendable {
        /// The table, perhaps with its schema: `crawl.items`.
        public var table = "items"
        /// A file with a libpq connection string, as a URI or `key=value` pairs. `PGHOST` and the other
        /// variables supply what it omits. It is read for each connection, so a password can change during a
        /// crawl.
        public var dsnFile: String?
        /// The maximum number of items per transaction.
        public var batch = 1_000
        /// The timeout for connecting, and for each transaction.
        public var timeoutMs = 30_000
        /// The delay before the first retry, which then doubles, with jitter. Nil for 1 s.
        public var retryBaseMs: Int?
        /// The longest delay between retries. Nil for 5 minutes.
        public var retryMaxMs: Int?
        /// A JSON Lines file for the items that the table's constraints reject. If nil, the first such item
        /// ends the run.
        public var refusedFile: String?
        /// The number of pages whose items may be queued before writers must wait.
        public var capacity = 64

        public init() {}
    }

    public let name: String
    package let sender: ItemSender
    private let receiver: PostgresReceiver

    /// - Parameter onTrouble: Called with the reason when delivery fails, and with nil when it recovers.
    ///
    /// Errors: `SinkError` if the DSN file cannot be read or the table name is invalid.
    public convenience init(
        options: Options = Options(), onTrouble: @escaping @Sendable (String?) -> Void = { _ in }
    ) throws(SinkError) {
        var sending = ItemSenderOptions()
        sending.bytesMax = 8 << 20
        try self.init(options: options, sending: sending, onTrouble: onTrouble)
    }

    init(
        options: Options, sending: ItemSenderOptions, onTrouble: @escaping @Sendable (String?) -> Void
    ) throws(SinkError) {
        precondition(options.batch > 0 && options.timeoutMs > 0 && options.capacity > 0)
        var sending = sending
        sending.itemsMax = options.batch
        sending.refusedFile = options.refusedFile
        sending.setBackoff(baseMs: options.retryBaseMs, maxMs: options.retryMaxMs)
        name = "PostgresSink \(options.table)"
        receiver = try PostgresReceiver(options)
        sender = ItemSender(receiver, capacity: options.capacity, options: sending, onTrouble: onTrouble)
    }

    package func enableUpserts() -> Bool {
        receiver.upserts.store(true, ordering: .relaxed)
        return true
    }

    package var upserts: Bool { receiver.upserts.load(ordering: .relaxed) }

    package func rows(containing text: String, after id: String) async throws(TableReadError) -> [TableRow] {
        try await receiver.rows(containing: text, after: id)
    }

    public func write(_ items: ItemBatch) async throws(SinkError) { try await sender.write(items) }

    /// Returns when the server has committed every item. The sink cannot rewind, and does not need to.
    public func commit() async throws(SinkError) -> UInt64? {
        try await sender.flush()
        return nil
    }

    public func close() async throws(SinkError) { try await sender.close() }

    /// Connects and creates the table if needed. Returns the reason if that fails.
    package static func probe(_ options: Options) async throws(SinkError) -> String? {
        try await PostgresReceiver(options).probe()
    }
}

/// Inserts each batch with one statement, on its own thread so that it can block.
private actor PostgresReceiver: ItemReceiver {
    nonisolated let place: String
    nonisolated let upserts = Atomic<Bool>(false)
    private nonisolated let thread: NamedThread
    private let options: PostgresSink.Options
    /// The table's name, quoted.
    private let table: String
    private var connection: PostgresConnection?
    private var hasConnected = false

    nonisolated var unownedExecutor: UnownedSerialExecutor { unsafe thread.asUnownedSerialExecutor() }

    init(_ options: PostgresSink.Options) throws(SinkError) {
        guard !options.table.contains("://"), !options.table.contains("password=") else {
            throw .refused(
                place: "Postgres", reason: "the table name looks like a DSN; put the DSN in a file")
        }
        let parts = options.table.split(separator: ".", omittingEmptySubsequences: false)
        place = "the Postgres table \(options.table)"
        guard (1...2).contains(parts.count), parts.allSatisfy({ !$0.isEmpty && !$0.utf8.contains(0) }) else {
            throw .refused(place: place, reason: "the name must be TABLE or SCHEMA.TABLE")
        }
        table = parts.map { "\"\($0.replacing("\"", with: "\"\""))\"" }.joined(separator: ".")
        self.options = options
        do throws(TextFileError) {
            _ = try PostgresDSN(path: options.dsnFile)
        } catch {
            throw .refused(place: place, reason: error.description)
        }
        thread = NamedThread(name: "mocra-postgres")
    }

    func take(_ items: [OutgoingItem]) -> ItemReceipt {
        let rows = upserts.load(ordering: .relaxed) ? items.currentRows : items
        let items = rows.filter { !$0.json.isEmpty }
        do throws(PostgresFailure) {
            try connect()
            try delete(rows.prefix { $0.json.isEmpty })
            do throws(PostgresFailure) {
                try insert(items)
            } catch {
                guard error.isOfData else { throw error }
                // Insert one by one, so that a bad item cannot block the others and can be stored as a
                // string.
                for item in items { try insertAlone(item) }
            }
            return .taken
        } catch {
            // The connection's state is unknown, and reconnecting is cheap.
            connection = nil
            if error.isOfConstraint || error.isOfData { return .unfit(error.message) }
            return error.isTransient ? .failed(error.message) : .refused(error.message)
        }
    }

    func rows(containing text: String, after id: String) throws(TableReadError) -> [TableRow] {
        do throws(PostgresFailure) {
            try connect()
            let rows: String? = try connection?.run(
                """
                SELECT string_agg(id || chr(31) || item::text, chr(30) ORDER BY id) FROM (
                    SELECT id, item FROM \(table) WHERE id > $1 AND strpos(item::text, $2) > 0
                    ORDER BY id LIMIT \(TableRow.chunkMax)) AS chunk
                """, [id, text])
            return TableRow.rows(in: rows ?? "")
        } catch {
            connection = nil
            throw TableReadError(place, reason: error.message)
        }
    }

    private var onConflict: String {
        "ON CONFLICT (id) DO "
            + (upserts.load(ordering: .relaxed) ? "UPDATE SET item = excluded.item" : "NOTHING")
    }

    private func delete(_ removals: ArraySlice<OutgoingItem>) throws(PostgresFailure) {
        guard !removals.isEmpty else { return }
        _ = try connection?.run(
            "DELETE FROM \(table) WHERE id = ANY (string_to_array($1, ' '))",
            [removals.map(\.identity).joined(separator: " ")])
    }

    private func insert(_ items: [OutgoingItem]) throws(PostgresFailure) {
        _ = try connection?.run(
            """
            INSERT INTO \(table) (id, item)
            SELECT pair->>0, pair->1 FROM jsonb_array_elements($1::jsonb) AS pair
            \(onConflict)
            """, [Self.pairs(items)])
    }

    private func insertAlone(_ item: OutgoingItem) throws(PostgresFailure) {
        do throws(PostgresFailure) {
            try insert([item])
        } catch {
            guard error.isOfData else { throw error }
            _ = try connection?.run(
                "INSERT INTO \(table) (id, item) VALUES ($1, to_jsonb($2::text)) \(onConflict)",
                [item.identity, String(decoding: item.json, as: UTF8.self)])
        }
    }

    /// Connects, creates the table if needed, and closes. Returns the error message, or nil.
    func probe() -> String? {
        defer { close() }
        do throws(PostgresFailure) {
            try connect()
            return nil
        } catch {
            return error.message
        }
    }

    func close() {
        connection = nil
        thread.stop()
    }

    private func connect() throws(PostgresFailure) {
        guard connection == nil else { return }
        let dsn: PostgresDSN
        do throws(TextFileError) {
            dsn = try PostgresDSN(path: options.dsnFile)
        } catch {
            throw PostgresFailure(message: error.description)
        }
        let new: PostgresConnection
        do throws(PostgresFailure) {
            new = try PostgresConnection.open(dsn, timeoutMs: options.timeoutMs) { Task.isCancelled }
        } catch {
            // Credentials that worked before are probably being rotated, so retry until the file changes.
            throw hasConnected ? PostgresFailure(message: error.message) : error
        }
        hasConnected = true
        try createTable(new)
        connection = new
    }

    private func createTable(_ connection: PostgresConnection) throws(PostgresFailure) {
        // Check first, because a role that may insert may lack permission to create tables.
        guard try connection.run("SELECT to_regclass($1)::text", [table]) == nil else { return }
        do throws(PostgresFailure) {
            _ = try connection.run(
                """
                CREATE TABLE IF NOT EXISTS \(table) (
                    id text PRIMARY KEY, item jsonb NOT NULL, inserted_at timestamptz NOT NULL DEFAULT now())
                """, [])
        } catch {
            // IF NOT EXISTS does not see a table whose transaction has yet to commit.
            guard error.isConcurrentCreation else { throw error }
        }
    }

    /// `[["ID",ITEM],…]`
    private static func pairs(_ items: [OutgoingItem]) -> String {
        var bytes: [UInt8] = [UInt8(ascii: "[")]
        for (index, item) in items.enumerated() {
            bytes += (index > 0 ? ",[\"" : "[\"").utf8
            bytes += item.identity.utf8
            bytes += "\",".utf8
            append(item.json, to: &bytes)
            bytes.append(UInt8(ascii: "]"))
        }
        bytes.append(UInt8(ascii: "]"))
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Appends JSON, replacing NUL and lone surrogate escapes, which jsonb rejects, with U+FFFD.
    private static func append(_ json: [UInt8], to bytes: inout [UInt8]) {
        var index = 0
        while index < json.count {
            guard json[index] == UInt8(ascii: "\\"), index + 1 < json.count else {
                bytes.append(json[index])
                index += 1
                continue
            }
            // Consume both characters, so that an escaped backslash cannot start another escape.
            var length = 2
            if let unit = escape(json, at: index) {
                length = 6
                if (0xD800..<0xDC00).contains(unit), let next = escape(json, at: index + 6),
                    (0xDC00..<0xE000).contains(next)
                {
                    length = 12
                } else if unit == 0 || (0xD800..<0xE000).contains(unit) {
                    bytes += "\\ufffd".utf8
                    index += 6
                    continue
                }
            }
            bytes += json[index..<min(index + length, json.count)]
            index += length
        }
    }

    /// The UTF-16 unit of an escape `\uXXXX`; nil where there is none.
    private static func escape(_ json: [UInt8], at index: Int) -> UInt16? {
        guard index + 6 <= json.count, json[index] == UInt8(ascii: "\\"), json[index + 1] == UInt8(ascii: "u")
        else { return nil }
        return UInt16(String(decoding: json[(index + 2)..<(index + 6)], as: UTF8.self), radix: 16)
    }
}
