import Logging
import MocraBrokers
import MocraEngine
import MocraFastPath

/// The dead letters in `{name}.dlq`, which all nodes share.
///
/// A record's key is its dead letter's id. A record without a value is a tombstone.
actor TaskDeadLetters {
    private static let pageMax = 256
    /// What a dead letter keeps of a message if the broker rejects the whole.
    private static let excerptBytes = 1_024

    nonisolated let topic: String
    nonisolated let streamTopic: String
    private let taskTopic: String
    private let broker: any Broker
    private let channel: ChannelConfiguration
    private let log: Logger
    private(set) var index = TaskDeadLetterMachine()
    private(set) var requeuedCount = 0
    /// The last message that was read.
    private var newest: (offset: Int64, timestampMs: Int64)?
    private var canTrim = true
    /// Operations suspend, and must not interleave.
    private var isBusy = false
    private var waiters: [CheckedContinuation<Void, Never>] = []

    init(name: String, _ broker: any Broker, _ channel: ChannelConfiguration, _ log: Logger) {
        topic = "\(name).dlq"
        taskTopic = "\(name).task"
        streamTopic = "\(name).stream"
        self.broker = broker
        self.channel = channel
        self.log = log
    }

    /// Keeps trying while the broker fails. Returns false if the calling task is cancelled first.
    nonisolated func publishUntilStored(_ letter: DeadLetter, of place: String) async -> Bool {
        for attempt in 0... {
            do throws(BrokerError) {
                try await publish(letter)
                break
            } catch {
                if attempt == 0 {
                    log.log(
                        level: error.isTransient ? .warning : .error,
                        "cannot dead-letter the task at \(place) yet: \(error)")
                }
                let backoff: RetrySchedule = .exponential(baseMs: 250, maxMs: 8_000)
                let pause: Duration = .milliseconds(backoff.waitMs(retry: attempt, random: 0))
                guard (try? await Task.sleep(for: pause)) != nil else { return false }
            }
        }
        let text = HumanText.printable(letter.message.text)
        log.warning("the task at \(place) is now dead letter \(letter.id): \(text)")
        return true
    }

    nonisolated func publish(_ letter: DeadLetter) async throws(BrokerError) {
        do throws(BrokerError) {
            try await broker.append(record(of: letter), to: topic)
        } catch {
            guard case .recordRejected = error else { throw error }
            var short = letter
            short.message.envelope = Array(letter.message.envelope.prefix(Self.excerptBytes))
            short.message.causes.append("only the start of the message is kept: \(error)")
            try await broker.append(record(of: short), to: topic)
            log.error("dead letter \(letter.id) holds only the start of its task: \(error)")
        }
    }

    /// Reads what was appended since the last call.
    func refresh() async throws(BrokerError) {
        await lock()
        defer { unlock() }
        try await catchUp()
    }

    /// The matching dead letters, newest first, without their tasks' messages.
    func list(_ filter: DeadLetter.Filter, run: String?, of accounts: AccountScope) -> [DeadLetter] {
        var filter = filter
        if let run {
            guard let id = UUIDv7(run) else { return [] }
            filter.run = id
        }
        return index.list(filter, of: accounts)
    }

    /// Whether a dead letter is open, and belongs to one of the accounts.
    func has(_ id: UUIDv7, of accounts: AccountScope) -> Bool {
        index.entries[id].map { accounts.includes($0.summary.carrier.account) } ?? false
    }

    /// The dead letter with its task's message; nil if there is none.
    func letter(_ id: UUIDv7) async throws(BrokerError) -> DeadLetter? {
        guard let offset = index.entries[id]?.offset else { return nil }
        let found = try await broker.read(topic, partition: 0, from: offset, limit: 1).first
        return found.flatMap(Self.letter).flatMap { $0.id == id ? $0 : nil }
    }

    /// Publishes the tasks again, and returns how many of the dead letters were still open.
    ///
    /// The task is published before the tombstone. If the call fails between the two, a second requeue
    /// repeats the task with the same run id.
    func requeue(_ ids: [UUIDv7]) async throws(BrokerError) -> Int {
        await lock()
        defer { unlock() }
        try await catchUp()
        let wanted = Set(ids)
        var offsets = wanted.compactMap { index.entries[$0]?.offset }.sorted()[...]
        var done = 0
        while let first = offsets.first, let last = offsets.last {
            let limit = Int(min(last - first + 1, Int64(Self.pageMax)))
            let page = try await broker.read(topic, partition: 0, from: first, limit: limit)
            guard let end = page.last?.position.offset else { break }
            offsets = offsets.drop { $0 <= end }
            let letters = page.compactMap { message in
                Self.letter(message).flatMap {
                    wanted.contains($0.id) && index.entries[$0.id]?.offset == message.position.offset
                        ? $0 : nil
                }
            }
            var failures: [Int: BrokerError] = [:]
            for (topic, indices) in Dictionary(grouping: letters.indices, by: { source(of: letters[$0]) }) {
                let records = indices.map { Self.task(letters[$0]) }
                for (index, error) in await broker.append(records, to: topic) {
                    failures[indices[index]] = error
                }
            }
            let published = letters.indices.filter { failures[$0] == nil }.map { letters[$0].id }
            requeuedCount += published.count
            try await appendTombstones(published)
            if let failure = failures.values.first { throw failure }
            done += published.count
        }
        await trim()
        return done
    }

    /// Returns false if the dead letter is not open.
    func remove(_ id: UUIDv7) async throws(BrokerError) -> Bool {
        await lock()
        defer { unlock() }
        try await catchUp()
        guard index.entries[id] != nil else { return false }
        try await appendTombstones([id])
        await trim()
        return true
    }

    /// Deletes the dead letters of some accounts, also those beyond the index. Returns their number.
    func removeAll(of accounts: AccountScope) async throws(BrokerError) -> Int {
        await lock()
        defer { unlock() }
        guard let stored = try await broker.offsets(of: topic)[0] else { return 0 }
        var (next, open) = (stored.lowerBound, Set<UUIDv7>())
        while next < stored.upperBound {
            let page = try await broker.read(topic, partition: 0, from: next, limit: Self.pageMax)
            guard let last = page.last else { break }
            next = last.position.offset + 1
            for message in page {
                switch Self.record(message) {
                case .letter(let letter):
                    if accounts.includes(letter.carrier.account) { open.insert(letter.id) }
                case .tombstone(let id): open.remove(id)
                case .unknown: break
                }
            }
        }
        guard !open.isEmpty else { return 0 }
        try await appendTombstones(open.sorted())
        await trim()
        return open.count
    }

    private func catchUp() async throws(BrokerError) {
        guard let stored = try await broker.offsets(of: topic)[0] else {
            throw .missingTopic("the topic \(topic) has no partition 0")
        }
        await dropIndexIfRecreated(stored)
        index.observe(stored: stored)
        repeat {
            preconditionIsolated()
            while index.next < stored.upperBound {
                let page: [BrokerMessage]
                do throws(BrokerError) {
                    page = try await broker.read(topic, partition: 0, from: index.next, limit: Self.pageMax)
                } catch {
                    // Another node has just trimmed the topic.
                    guard case .offsetOutOfRange = error,
                        let now = try await broker.offsets(of: topic)[0], now.lowerBound > index.next
                    else { throw error }
                    index.observe(stored: now)
                    continue
                }
                guard let last = page.last else {
                    index.skip(to: stored.upperBound)
                    break
                }
                for message in page { index.apply(Self.record(message), at: message.position.offset) }
                newest = (last.position.offset, last.timestampMs)
            }
        } while index.rewind()
    }

    /// Detects a recreated topic that has already grown past the index, by the timestamp of the last message
    /// read.
    private func dropIndexIfRecreated(_ stored: Range<Int64>) async {
        guard let newest, stored.contains(newest.offset), index.next < stored.upperBound else { return }
        let found = try? await broker.read(topic, partition: 0, from: newest.offset, limit: 1).first
        guard let found, found.position.offset == newest.offset, found.timestampMs != newest.timestampMs
        else { return }
        (index, self.newest) = (TaskDeadLetterMachine(), nil)
    }

    private func appendTombstones(_ ids: [UUIDv7]) async throws(BrokerError) {
        let failures = await broker.append(
            ids.map { BrokerRecord(key: "\($0)", value: [], partition: 0) }, to: topic)
        if let failure = failures.values.first { throw failure }
    }

    /// Trims the topic up to its oldest open dead letter. Failure is harmless, because the tombstones alone
    /// decide which are open.
    private func trim() async {
        do throws(BrokerError) {
            let before = index.trimOffset
            try await catchUp()
            guard canTrim, index.trimOffset > before else { return }
            try await broker.trim(topic, partition: 0, before: index.trimOffset)
        } catch {
            if case .refused = error { canTrim = false }
            log.warning("cannot trim \(topic), which keeps its requeued and deleted dead letters: \(error)")
        }
    }

    private func lock() async {
        if isBusy { await withCheckedContinuation { waiters.append($0) } }
        isBusy = true
    }

    private func unlock() {
        if waiters.isEmpty { isBusy = false } else { waiters.removeFirst().resume() }
    }

    // MARK: Records

    private nonisolated func record(of letter: DeadLetter) -> BrokerRecord {
        var carrier = letter.carrier
        let limits = EnvelopeLimits(compressionThresholdBytes: channel.compressionThresholdBytes)
        let fits = (try? carrier.setMessage(letter.message, channel.codec, limits: limits)) != nil
        let value = carrier.encoded(channel.codec)
        // Base64 can take JSON over the record limit.
        let isUsable = fits && value.count < BrokerLimits.recordBytes - Self.excerptBytes
        return BrokerRecord(
            key: "\(letter.id)", value: isUsable ? value : letter.record(.messagePack), partition: 0)
    }

    private static func letter(_ message: BrokerMessage) -> DeadLetter? {
        try? DeadLetter(record: message.record.value, limits: EnvelopeLimits(payloadBytesMax: 2 << 20))
    }

    private static func record(_ message: BrokerMessage) -> TaskDeadLetterMachine.Record {
        if message.record.value.isEmpty, let id = message.record.key.flatMap({ UUIDv7($0) }) {
            return .tombstone(id)
        }
        guard let letter = letter(message) else { return .unknown }
        // Copies and clips only what a summary needs, since any program can publish large records to the
        // topic.
        let (full, clipped) = (letter.carrier, TaskDelivery.clipped)
        var carrier = Envelope(
            .deadLetter, namespace: "", module: clipped(full.module), node: clipped(full.node), id: full.id,
            created: full.created)
        carrier.account = clipped(full.account)
        (carrier.run, carrier.moduleVersion) = (full.run, full.moduleVersion)
        (carrier.profileVersion, carrier.configurationVersion) = (
            full.profileVersion, full.configurationVersion
        )
        var summary = DeadLetterMessage()
        (summary.reason, summary.error) = (clipped(letter.message.reason), clipped(letter.kind))
        (summary.text, summary.attempts) = (clipped(letter.message.text), letter.message.attempts)
        (summary.firstFailed, summary.lastFailed) = (letter.message.firstFailed, letter.message.lastFailed)
        return .letter(DeadLetter(carrier: carrier, message: summary))
    }

    /// The topic that a dead letter's message came from.
    private func source(of letter: DeadLetter) -> String {
        letter.message.causes.first?.hasPrefix(TaskDelivery.origin(streamTopic)) == true
            ? streamTopic : taskTopic
    }

    private static func task(_ letter: DeadLetter) -> BrokerRecord {
        BrokerRecord(
            key: "\(letter.carrier.run ?? letter.id)",
            headers: letter.carrier.run.map { [TaskDecoder.runHeader: "\($0)"] } ?? [:],
            value: letter.message.envelope)
    }
}
