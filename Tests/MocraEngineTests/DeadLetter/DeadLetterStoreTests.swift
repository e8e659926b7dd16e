// Tests storing, filtering, requeuing and removing dead letters.

import MocraFastPath
import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("Dead letters in the store")
struct DeadLetterStoreTests {
    let memory = MemoryStore()

    private func withWriter(_ body: (StoreWriter, DeadLetterStore) async throws -> Void) async throws {
        let writer = StoreWriter(memory, syncMode: .fsync)
        do {
            try await body(writer, DeadLetterStore(memory))
        } catch {
            await writer.stop()
            throw error
        }
        await writer.stop()
    }

    private func ids(_ entries: [DeadLetterStore.Entry]) -> [UInt64] {
        entries.map { entry in
            guard case .letter(let letter) = entry else { return 0 }
            return letter.id.low & 0xffff
        }
    }

    @Test func `a stored dead letter keeps its whole request and failure history`() async throws {
        try await withWriter { writer, letters in
            let letter = someLetter(5)
            try await letters.add(letter, by: writer)
            let found = try #require(try letters.letter(letter.id))
            #expect(found == letter)
            let work = try found.work()
            #expect(work.request.url.href == "http://a.example/page/5?q=%22%C3%BC%22")
            #expect(work.request.method == "POST" && work.request.body == [0, 255, 10, 13])
            #expect(work.request.headers.map(\.value) == ["text/html", "1", "2"])
            #expect(work.request.meta == ["title": "Zeile\n\"zwei\"", "empty": "", "漢": "字"])
            #expect(work.request.priority == -3 && work.request.timeoutMs == 1_234)
            #expect(work.request.dontFilter && work.request.maxRetries == 0)
            #expect(work.request.downloader == "browser" && work.request.session == "ann")
            #expect(work.request.node == "parse_page" && work.node == "parse_page" && work.module == "shop")
            #expect(work.run == RunIdentifier(high: 7, low: 2) && work.depth == 4)
            #expect(work.parent?.href == "http://a.example/")
            #expect(work.redirectChain.map(\.href) == ["http://a.example/old", "http://a.example/older"])
            #expect(found.message.history.count == 3 && found.message.history[2].text == "busy 2")
            #expect(found.message.causes == ["the server is busy", "errno 111"])
            #expect(found.message.nodeID == "node-1" && found.message.blame == .target)
            #expect(found.message.attempts == 3 && found.message.firstFailed == 1_000)
            #expect(found.message.lastFailed == 1_002)
            #expect(try letters.letter(UUIDv7(high: 1, low: 1)) == nil)
        }
    }

    @Test func `a request restored from a dead letter has no options that the original lacked`() throws {
        let work = FailedWork(
            "http://a.example/", module: "m", node: "n", run: RunIdentifier(high: 1, low: 2))
        let letter = DeadLetter(
            work, FailureRecord(.poison, reason: "poison", text: ""), id: UUIDv7(high: 1, low: 1),
            requestID: UUIDv7(high: 1, low: 2), nowMs: 9)
        let back = try letter.work()
        #expect(back.request.maxRetries == nil && back.request.timeoutMs == nil && back.parent == nil)
        #expect(back.request.meta.isEmpty && back.request.headers.isEmpty && back.request.method == "GET")
        #expect(letter.message.firstFailed == 9 && letter.message.attempts == 0)
    }

    @Test func `a dead letter keeps only the last 64 attempts of its history`() {
        var failure = FailureRecord(.dns, reason: "attempts", text: "")
        failure.history = (0..<1_000).map { FailedAttempt(time: UInt64($0), error: "dns") }
        let work = FailedWork(
            "http://a.example/", module: "m", node: "n", run: RunIdentifier(high: 1, low: 2))
        let letter = DeadLetter(
            work, failure, id: UUIDv7(high: 1, low: 1), requestID: UUIDv7(high: 1, low: 2), nowMs: 5_000)
        #expect(letter.message.attempts == 1_000 && letter.message.firstFailed == 0)
        #expect(letter.message.history.count == 64 && letter.message.history.last?.time == 999)
    }

    @Test func `dead letters are listed newest first, with filters and a limit`() async throws {
        try await withWriter { writer, letters in
            for number in 1...9 {
                let letter = someLetter(
                    number, kind: number % 2 == 0 ? .parse : .http503, host: "h\(number % 3).example",
                    module: number < 4 ? "shop" : "news")
                try await letters.add(letter, by: writer)
            }
            func list(_ change: (inout DeadLetter.Filter) -> Void) throws -> [UInt64] {
                var filter = DeadLetter.Filter()
                change(&filter)
                return ids(try letters.list(filter))
            }
            #expect(try list { _ in } == [9, 8, 7, 6, 5, 4, 3, 2, 1])
            #expect(try list { $0.limit = 2 } == [9, 8])
            #expect(try list { $0.limit = 0 } == [])
            #expect(try list { $0.kind = "parse" } == [8, 6, 4, 2])
            #expect(try list { $0.module = "shop" } == [3, 2, 1])
            #expect(try list { $0.host = "h0.example" } == [9, 6, 3])
            #expect(try list { $0.run = UUIDv7(high: 7, low: 1) } == [7, 4, 1])
            #expect(
                try list { ($0.sinceMs, $0.untilMs) = (1_700_000_000_003, 1_700_000_000_006) }
                    == [5, 4, 3])
            #expect(try list { ($0.sinceMs, $0.untilMs) = (6, 3) } == [])
            #expect(try list { $0.sinceMs = .max } == [])
            #expect(try list { ($0.kind, $0.limit, $0.host) = ("parse", 1, "h1.example") } == [4])
            #expect(try letters.counts() == ["parse": 4, "http_503": 5])
            var filter = DeadLetter.Filter()
            filter.module = "shop"
            #expect(try letters.counts(filter) == ["parse": 1, "http_503": 2])
        }
    }

    @Test func `concurrent requeues take each dead letter exactly once`() async throws {
        try await withWriter { writer, letters in
            let all = (1...50).map { someLetter($0) }
            for letter in all { try await letters.add(letter, by: writer) }
            let changes = try await withThrowingTaskGroup(of: DeadLetterChange.self) { group in
                for asker in 0..<4 {
                    group.addTask {
                        let ids = asker % 2 == 0 ? all.map(\.id) : all.reversed().map(\.id)
                        return try await letters.requeue(ids, by: writer) { letter, batch in
                            // Each caller writes its own row, so a double requeue would leave two.
                            let key = Array("\(letter.id.low & 0xffff) \(asker)".utf8)
                            batch.put(.frontier, key, [1])
                        }
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(changes.flatMap(\.done).count == 50)
            #expect(Set(changes.flatMap(\.done)) == Set(all.map(\.id)))
            #expect(changes.allSatisfy { $0.done.count + $0.gone.count == 50 })
            var rows = 0
            try memory.scan(.frontier, from: [], below: nil, reversed: false) { _, _ in
                rows += 1
                return true
            }
            #expect(rows == 50)
            #expect(try letters.list(.init()).isEmpty)
        }
    }

    @Test func `one write batch cannot requeue or remove the same dead letter twice`() throws {
        let letters = DeadLetterStore(memory)
        let letter = someLetter(1)
        var batch = StoreBatch()
        DeadLetterStore.add(try letters.row(letter), to: &batch)
        try memory.write(batch, durably: true)
        batch.removeAll()
        let first = try letters.take(letter.id, in: &batch) { _, batch in batch.put(.frontier, [1], [1]) }
        let second = try letters.take(letter.id, in: &batch) { _, batch in batch.put(.frontier, [2], [2]) }
        let third = try letters.remove(letter.id, in: &batch)
        #expect(first && !second && !third && batch.count == 2)
        // Once the batch is abandoned, the dead letter can be taken again.
        letters.settled([letter.id])
        batch.removeAll()
        #expect(try letters.take(letter.id, in: &batch) { _, _ in })
    }

    @Test func `a failed requeue keeps the dead letter and writes nothing`() async throws {
        try await withWriter { writer, letters in
            let letter = someLetter(1)
            try await letters.add(letter, by: writer)
            await #expect(throws: StoreError.closed(path: "x")) {
                _ = try await letters.requeue([letter.id], by: writer) { _, batch throws(StoreError) in
                    batch.put(.frontier, [1], [1])
                    throw .closed(path: "x")
                }
            }
            #expect(try memory.value(.frontier, [1]) == nil)
            let change = try await letters.requeue([letter.id], by: writer) { _, _ in }
            #expect(change.done == [letter.id])
        }
    }

    @Test func `a dead letter survives a disk failure during its requeue`() async throws {
        let failing = FailingStore(memory)
        let writer = StoreWriter(failing, syncMode: .fsync)
        let letters = DeadLetterStore(failing)
        let letter = someLetter(1)
        try await letters.add(letter, by: writer)
        failing.fail()
        await #expect(throws: StoreError.self) {
            _ = try await letters.requeue([letter.id], by: writer) { _, _ in }
        }
        await writer.stop()
        #expect(try DeadLetterStore(memory).letter(letter.id) == letter)
    }

    @Test func `remove and purge delete the selected dead letters and report them`() async throws {
        try await withWriter { writer, letters in
            for number in 1...600 {
                let letter = someLetter(number, kind: number % 2 == 0 ? .parse : .hang)
                try await letters.add(letter, by: writer)
            }
            let one = someLetter(1).id
            #expect(try await letters.remove([one], by: writer).done == [one])
            #expect(try await letters.remove([one], by: writer).gone == [one])
            var filter = DeadLetter.Filter()
            filter.kind = "parse"
            filter.limit = 7
            #expect(try await letters.purge(filter, by: writer).done.count == 7)
            filter.limit = nil
            #expect(try await letters.purge(filter, by: writer).done.count == 293)
            #expect(try letters.counts() == ["hang": 299])
        }
    }

    @Test func `a large dead letter is stored as a blob, which is deleted with it`() async throws {
        let folder = try TemporaryDirectory()
        let blobs = try FileBlobStore(folder: folder.file("blobs"))
        let writer = StoreWriter(memory, syncMode: .fsync)
        let letters = DeadLetterStore(
            memory, blobs: blobs, limits: EnvelopeLimits(blobThresholdBytes: 10_000))
        let body = (0..<200_000).map { UInt8(truncatingIfNeeded: $0 &* 31 >> 3) }
        let letter = someLetter(1, body: body)
        try await letters.add(letter, by: writer)
        let row = try #require(try memory.value(.dead, DeadLetterRow.key(letter.id)))
        #expect(row.count < 500)
        #expect(try letters.letter(letter.id)?.work().request.body == body)
        #expect(try letters.counts() == ["http_503": 1])
        let hash = try #require(try letters.blob(letter.id))
        // Without its blob the dead letter is listed as damaged. It hides no other, and can be removed.
        let other = someLetter(2)
        try await letters.add(other, by: writer)
        let blind = DeadLetterStore(memory)
        let entries = try blind.list(.init())
        #expect(entries.first == .letter(other) && entries.count == 2)
        guard case .damaged = entries.last else {
            Issue.record("\(entries)")
            return
        }
        let change = try await letters.remove([letter.id], by: writer)
        #expect(change.done == [letter.id] && change.blobFaults.isEmpty)
        #expect(throws: EnvelopeError.missingBlob(hash)) { try blobs.get(hash, bytesMax: .max) }
        await writer.stop()
    }

    @Test func `a damaged dead letter does not hide others from the list`() async throws {
        let seed = UInt64.random(in: 0...(.max))
        var random = SeededRandom(seed: seed)
        let letters = DeadLetterStore(memory)
        let good = someLetter(2)
        let row = try letters.row(someLetter(1))
        var batch = StoreBatch()
        DeadLetterStore.add(try letters.row(good), to: &batch)
        try memory.write(batch, durably: true)
        for round in 0..<400 {
            var value = row.value
            if round < row.value.count {
                value.removeLast(row.value.count - round)
            } else {
                value[Int.random(in: 0..<value.count, using: &random)] ^=
                    1
                    << UInt8.random(
                        in: 0..<8, using: &random)
            }
            batch.removeAll()
            batch.put(.dead, row.key, value)
            try memory.write(batch, durably: true)
            let entries = try letters.list(.init())
            guard entries.count == 2, entries.first == .letter(good) else {
                Issue.record("seed \(seed), round \(round): \(entries)")
                return
            }
            // A row with a flipped bit may still decode, but a truncated row never does.
            if round < row.value.count, case .letter = entries[1] {
                Issue.record("\(round) of \(row.value.count) bytes were read as a letter")
                return
            }
        }
    }

    @Test func `an unreadable dead letter is reported by ID and can be purged`() async throws {
        try await withWriter { writer, letters in
            let letter = someLetter(1)
            var batch = StoreBatch()
            batch.put(.dead, DeadLetterRow.key(letter.id), [2, 0, 0])
            try memory.write(batch, durably: true)
            let error = #expect(throws: StoreError.self) { _ = try letters.letter(letter.id) }
            #expect(error?.description.contains(letter.id.description) == true)
            await #expect(throws: StoreError.self) {
                _ = try await letters.requeue([letter.id], by: writer) { _, _ in }
            }
            #expect(try letters.counts() == ["damaged": 1])
            var filter = DeadLetter.Filter()
            filter.kind = "parse"
            #expect(try await letters.purge(filter, by: writer).done == [])
            #expect(try await letters.purge(.init(), by: writer).done == [letter.id])
            #expect(try letters.counts() == [:])
        }
    }
}
