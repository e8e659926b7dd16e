import MocraFastPath
import Testing

@testable import MocraWorkers

@Suite struct DispatchMachineTests {
    /// A machine with one ready worker, and calls 1 to `count` submitted.
    private func busy(_ count: Int) -> DispatchMachine {
        var machine = DispatchMachine(workers: 1, timeoutMs: 100)
        for call in 1...count { _ = machine.submit(call, atMs: 0) }
        _ = machine.becameReady(0, atMs: 0)
        return machine
    }

    @Test("calls beyond a Python worker's pipeline depth wait for an earlier response")
    func callsBeyondAWorkersPipelineDepthWaitForAnEarlierResponse() {
        var machine = busy(DispatchMachine.depth + 1)
        let actions = machine.answered(0, atMs: 1)
        #expect(actions == [.deliver(call: DispatchMachine.depth + 1, worker: 0)])
    }

    @Test("when a Python worker crashes twice, only its oldest pending call fails")
    func repeatedWorkerCrashesFailOnlyTheOldestPendingCall() {
        var machine = busy(2)
        var actions = machine.exited(0, .crashed, atMs: 1) + machine.becameReady(0, atMs: 2)
        #expect(actions == [.spawn(worker: 0), .deliver(call: 1, worker: 0), .deliver(call: 2, worker: 0)])
        actions = machine.exited(0, .crashed, atMs: 3) + machine.becameReady(0, atMs: 4)
        #expect(actions == [.fail(call: 1), .spawn(worker: 0), .deliver(call: 2, worker: 0)])
    }

    @Test("a Python worker call's timeout starts when the calls before it have finished")
    func aWorkerCallsTimeoutStartsWhenTheCallsBeforeItHaveFinished() {
        var machine = busy(2)
        _ = machine.answered(0, atMs: 90)
        #expect(!machine.isHung(0, atMs: 190))
        #expect(machine.isHung(0, atMs: 191))
        _ = machine.answered(0, atMs: 150)
        #expect(!machine.isHung(0, atMs: 10_000))
    }

    @Test("a cancelled call is not redelivered after its Python worker crashes")
    func aCancelledCallIsNotDeliveredAgain() {
        var machine = busy(1)
        machine.cancel(1)
        let actions = machine.exited(0, .crashed, atMs: 1)
        #expect(actions.isEmpty)
    }

    @Test("calls to a Python spider fail when no worker process can start")
    func callsFailWhenNoWorkerCanStart() {
        var machine = DispatchMachine(workers: 2, timeoutMs: 100)
        var actions = machine.submit(1, atMs: 0) + machine.exited(0, .failed, atMs: 1)
        #expect(actions == [.spawn(worker: 0), .spawn(worker: 1)])
        actions = machine.exited(1, .failed, atMs: 2)
        #expect(actions == [.fail(call: 1)])
    }

    @Test("all calls for a Python spider's seeds go to the worker that handled the first one")
    func seedsStayWithTheirWorker() {
        var machine = DispatchMachine(workers: 2, timeoutMs: 100)
        _ = machine.submit(1, isForSeeds: true, atMs: 0)
        _ = machine.becameReady(1, atMs: 1) + machine.becameReady(0, atMs: 1)
        _ = machine.answered(1, atMs: 2)
        let actions = machine.submit(2, isForSeeds: true, atMs: 3)
        #expect(actions == [.deliver(call: 2, worker: 1)])
    }
}

@Suite struct WorkerFrameTests {
    @Test("a message from a Python worker is decoded when it arrives byte by byte")
    func aFrameArrivesByteByByte() throws {
        let text = String(repeating: "x", count: 5_000)
        let frame = Frame.encoded(.fields(["type": .string("error"), "message": .string(text)]))
        var reader = FrameReader()
        var messages: [WorkerMessage] = []
        for index in frame.indices {
            reader.append(frame[index...index])
            if let value = try reader.next() { messages.append(try WorkerMessage(value)) }
        }
        var rest = WorkerOutput()
        rest.failure = text
        #expect(messages == [.error(call: nil, rest)])
    }

    @Test("an oversized message from a Python worker is refused from its length prefix alone")
    func anOversizedWorkerFrameIsRefusedFromItsLengthHeaderAlone() {
        #expect(throws: ProtocolError.self) {
            var reader = FrameReader()
            reader.append([2, 0, 0, 1])
            _ = try reader.next()
        }
    }

    @Test("a Python worker's message with a wrongly typed field gives an error that names the field")
    func aFieldOfAnotherTypeIsNamed() {
        let value = MessagePackValue.fields(["type": .string("done"), "id": .string("1")])
        #expect(throws: ProtocolError("id: expected an integer")) { try WorkerMessage(value) }
    }
}
