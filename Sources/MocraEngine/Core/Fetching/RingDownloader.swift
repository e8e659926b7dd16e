package import MocraFastPath

/// Fetches through io_uring, or through epoll where that is unavailable. Each lane is one I/O loop.
package final class RingDownloader: Downloader {
    package let lanes: [RingLane]
    private let fetcher: Fetcher

    /// Starts `loops` event loops.
    ///
    /// Errors: `FetchError` with kind `config` when the CA file cannot be read.
    package init(_ configuration: FetchConfiguration, loops: Int) throws(FetchError) {
        fetcher = try Fetcher(configuration, loops: loops)
        lanes = fetcher.loops.map(RingLane.init)
    }

    /// Names the driver if any loop does not use io_uring.
    package func notice() async -> RunNotice? {
        var reasons: [String?] = []
        for loop in fetcher.loops { reasons.append(await loop.statistics()?.driverReason) }
        return Self.notice(epollReasons: reasons)
    }

    /// - Parameter epollReasons: For each loop, why it uses epoll, or nil if it does not.
    static func notice(epollReasons: [String?]) -> RunNotice? {
        let reasons = epollReasons.compactMap(\.self)
        guard let reason = reasons.first else { return nil }
        let share =
            reasons.count < epollReasons.count ? " by \(reasons.count) of \(epollReasons.count) loops" : ""
        return RunNotice(url: "", kind: "driver", message: "epoll is used\(share): \(reason)")
    }

    package func shutdown() async {
        await fetcher.shutdown()
    }
}

/// Adapts an event loop to `DownloadLane`.
package final class RingLane: DownloadLane {
    private let loop: RingLoop

    init(_ loop: RingLoop) {
        self.loop = loop
    }

    package var executor: UnownedSerialExecutor {
        unsafe loop.serialExecutor.asUnownedSerialExecutor()
    }

    package var taskExecutor: (any TaskExecutor)? { loop.taskExecutor }

    package func post(_ job: @escaping @Sendable () -> Void) {
        loop.post(job)
    }

    package func setAlarm(at instant: LoopInstant, _ job: @escaping @Sendable () -> Void) -> LoopTimer {
        loop.schedule(at: instant, job)
    }

    package func cancelAlarm(_ alarm: LoopTimer) {
        loop.cancel(alarm)
    }

    package func statistics() async -> LoopStatistics? { await loop.statistics() }

    package func address(of url: WebURL) async -> InternetAddress? {
        do {
            return try await loop.address(of: url)
        } catch {
            // The fetch will meet the same error, and report it.
            return nil
        }
    }

    package func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        Download(try await loop.fetch(request, requested: requested))
    }
}

extension RingLane: NetworkLane {
    var ringLoop: RingLoop? { loop }
}

extension RingLane: AddressCheckingLane {
    func checkAddress(for request: FetchRequest) async throws(FetchError) {
        try await loop.checkAddressPolicy(for: request)
    }
}

extension RingLane: SavingLane {
    func fetch(
        _ request: FetchRequest, cache: CacheUse?, saver: BodySaver, requested: (@Sendable () -> Void)?
    ) async throws(FetchError) -> Download {
        try await saver.fetch(request, on: loop, requested: requested)
    }
}
