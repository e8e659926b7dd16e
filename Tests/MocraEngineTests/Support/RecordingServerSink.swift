import MocraFastPath
import TestSupport

@testable import MocraCore
@testable import MocraEngine

/// A network sink whose server is a closure.
final class RecordingServerSink: ServerSink {
    private struct Receiver: ItemReceiver {
        let place = "the test server"
        let items = Locked<[OutgoingItem]>([])
        let receipt: @Sendable () -> ItemReceipt

        func take(_ batch: [OutgoingItem]) async -> ItemReceipt {
            let receipt = receipt()
            if receipt == .taken { items.update { $0 += batch } }
            return receipt
        }

        func close() async {}
    }

    let sender: ItemSender
    private let receiver: Receiver

    init(receipt: @escaping @Sendable () -> ItemReceipt = { .taken }) {
        var options = ItemSenderOptions()
        options.schedule = .fullJitter(baseMs: 2, maxMs: 20)
        receiver = Receiver(receipt: receipt)
        sender = ItemSender(receiver, capacity: 64, options: options) { _ in }
    }

    /// What the server has accepted.
    var items: [OutgoingItem] { receiver.items.value }

    func write(_ items: ItemBatch) async throws(SinkError) { try await sender.write(items) }

    func commit() async throws(SinkError) -> UInt64? {
        try await sender.flush()
        return nil
    }

    func close() async throws(SinkError) { try await sender.close() }
}
