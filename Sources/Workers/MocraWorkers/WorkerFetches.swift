import MocraEngine
import MocraFastPath
import Synchronization

/// The fetches that one worker process awaits.
///
/// Isolation: any thread.
final class WorkerFetches: Sendable {
    private struct State {
        var tasks: [Int: Task<Void, Never>] = [:]
        var wasInterrupted: Bool = false
    }

    /// Bounds the memory of their bodies.
    private static let countMax: Int = 16

    private let command: SpiderCommand
    private let send: @Sendable ([UInt8]) -> Void
    private let state = Mutex(State())

    init(_ command: SpiderCommand, send: @escaping @Sendable ([UInt8]) -> Void) {
        self.command = command
        self.send = send
    }

    var isWaiting: Bool { state.withLock { !$0.tasks.isEmpty } }

    /// - Parameter services: Nil if the run has ended.
    func begin(_ id: Int, _ request: WorkerRequest, using services: (any ExternalServices)?)
        throws(ProtocolError)
    {
        let isAccepted = state.withLock { state in
            guard state.tasks.count < Self.countMax, state.tasks[id] == nil else { return false }
            state.tasks[id] = Task { self.finish(id, await self.reply(id, request, services)) }
            return true
        }
        guard isAccepted else {
            throw ProtocolError("more than \(Self.countMax) fetches, or two with one id")
        }
    }

    /// Whether the run's end has cancelled a fetch since the last call. The output is then incomplete.
    func takeInterruption() -> Bool { state.withLock { exchange(&$0.wasInterrupted, with: false) } }

    /// Nothing is sent after this call.
    func cancel() {
        for task in state.withLock({ exchange(&$0.tasks, with: [:]) }).values { task.cancel() }
    }

    private func finish(_ id: Int, _ frame: [UInt8]) {
        state.withLock { if $0.tasks.removeValue(forKey: id) != nil { send(frame) } }
    }

    private func reply(_ id: Int, _ given: WorkerRequest, _ services: (any ExternalServices)?) async
        -> [UInt8]
    {
        var failure = FetchFailure(kind: .cancelled, message: "the crawl has ended", isRetryable: false)
        do {
            guard let request = try given.request(on: nil) else {
                throw WorkerError("it is no http or https URL")
            }
            if let answer = try await services?.fetch(request, proxy: try given.chosenProxy(command)) {
                return EngineMessage.fetched(id: id, answer)
            }
        } catch let error as FetchError {
            failure = FetchFailure(error)
        } catch {
            failure = FetchFailure(kind: .config, message: "\(error)", isRetryable: false)
        }
        if failure.kind == .cancelled { state.withLock { $0.wasInterrupted = true } }
        return EngineMessage.fetched(id: id, failure)
    }
}
