// Signals as events. The handlers run on a queue of their own, never in signal context.
internal import Dispatch
internal import Glibc
internal import Synchronization

/// Calls back for each signal, SIGINT and SIGTERM unless others are named, with how many there have been.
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
        // Each takes a descriptor, which a crawl must not use up before: the signal would go unheard.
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
