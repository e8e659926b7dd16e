internal import Dispatch
internal import Glibc
internal import Synchronization

/// Calls a handler for each signal, by default SIGINT and SIGTERM, with the number received so far. It runs
/// on a dispatch queue, never in signal context.
package final class Signals: Sendable {
    private let sources: Mutex<[any DispatchSourceSignal]>

    package init(_ numbers: [Int32] = [SIGINT, SIGTERM], _ received: @escaping @Sendable (Int) -> Void) {
        let counter = Counter()
        let queue = DispatchQueue(label: "mocra.signals")
        let registered = DispatchSemaphore(value: 0)
        let made = numbers.map { number in
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number, queue: queue)
            source.setEventHandler { received(counter.next()) }
            source.setRegistrationHandler { registered.signal() }
            source.resume()
            return source
        }
        // Registration needs a descriptor. Wait for it, or the crawl could use them all and miss signals.
        for _ in made { registered.wait() }
        sources = Mutex(made)
    }

    private final class Counter: Sendable {
        private let count = Atomic<Int>(0)

        func next() -> Int {
            count.add(1, ordering: .relaxed).newValue
        }
    }
}
