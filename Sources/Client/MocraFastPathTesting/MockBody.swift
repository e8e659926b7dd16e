import MocraClient

/// The body of one scripted, streamed response.
struct MockBody: BodySource {
    typealias Pull = @Sendable () async throws(FetchError) -> [UInt8]?

    private let pull: Pull
    let ending: TransferEnding

    init(trailers: [HeaderField], isTruncated: Bool = false, _ pull: @escaping Pull) {
        var ending = TransferEnding()
        (ending.trailers, ending.isTruncated) = (trailers, isTruncated)
        (self.pull, self.ending) = (pull, ending)
    }

    init(whole body: [UInt8], isTruncated: Bool) {
        let script = MockChunks([body], interval: .zero, failure: nil)
        self.init(
            trailers: [], isTruncated: isTruncated,
            script.pull(clock: ContinuousClock(), idle: nil, left: nil))
    }

    func next() async throws(FetchError) -> [UInt8]? {
        while let chunk = try await pull() {
            if !chunk.isEmpty { return chunk }
        }
        return nil
    }

    func cancel() {}
}

/// Chunks that arrive at a fixed interval.
struct MockChunks: Sendable {
    private let chunks: [[UInt8]]
    private let interval: Duration
    private let failure: FetchError?

    init(_ chunks: [[UInt8]], interval: Duration, failure: FetchError?) {
        self.chunks = chunks
        self.interval = interval
        self.failure = failure
    }

    /// Returns a closure that yields the chunks in order. It throws a timeout if the interval exceeds `idle`,
    /// or once the total wait exceeds `left`.
    func pull(clock: any Clock<Duration>, idle: Duration?, left: Duration?) -> MockBody.Pull {
        let position = Position()
        return { () throws(FetchError) in
            let index = await position.advance()
            guard index < chunks.count else {
                if let failure { throw failure }
                return nil
            }
            var (wait, late): (Duration, FetchErrorKind?) = (interval, nil)
            if let idle, idle < wait { (wait, late) = (idle, .timeoutIdle) }
            if let left, left - interval * index < wait {
                (wait, late) = (left - interval * index, .timeoutTotal)
            }
            do {
                if wait > .zero { try await clock.sleep(for: wait) }
            } catch {
                throw FetchError(scripted: .cancelled)
            }
            if let late { throw FetchError(scripted: late) }
            return chunks[index]
        }
    }

    private actor Position {
        private var next = 0

        func advance() -> Int {
            defer { next += 1 }
            return next
        }
    }
}
