// Swift's tasks run on libdispatch, which opens an epoll, an event and a timer descriptor on first use and
// aborts if it cannot. They are opened early, before connections can exhaust the descriptor limit.
internal import Dispatch

enum DispatchDescriptors {
    /// Blocks until the descriptors are open. Only the first call in a process waits, for microseconds.
    static func open() { opened }

    private static let opened: Void = {
        let fired = DispatchSemaphore(value: 0)
        let timer = DispatchSource.makeTimerSource()
        timer.setEventHandler { fired.signal() }
        timer.schedule(deadline: .now())
        timer.resume()
        fired.wait()
        timer.cancel()
    }()
}
