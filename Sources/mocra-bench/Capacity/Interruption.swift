import ArgumentParser
internal import Glibc
internal import Synchronization

/// Turns SIGINT, SIGTERM and SIGHUP into an error, so that a benchmark stops its crawler and removes its
/// files.
enum Interruption {
    private static let received: Atomic<Int32> = Atomic(0)

    static func install() {
        // This initializes the variable, which a signal handler could not do safely.
        received.store(0, ordering: .relaxed)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            signal(number) { Interruption.received.store($0, ordering: .relaxed) }
        }
    }

    static func check() throws {
        let number = received.load(ordering: .relaxed)
        guard number == 0 else { throw ExitCode(128 + number) }
    }
}
