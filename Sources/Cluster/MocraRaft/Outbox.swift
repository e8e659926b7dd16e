/// Outgoing messages, including those that may leave only after a write is durable.
struct Outbox {
    let sender: MemberID
    private var sendable: [Message] = []
    private var held: [(writeID: UInt64, message: Message)] = []

    init(sender: MemberID) { self.sender = sender }

    mutating func send(_ body: Message.Body, to peer: MemberID, term: UInt64) {
        sendable.append(Message(from: sender, to: peer, term: term, body: body))
    }

    mutating func hold(_ body: Message.Body, to peer: MemberID, term: UInt64, until writeID: UInt64) {
        // One acknowledgement covers all the appends in a write.
        if case .appendAccepted(let index) = body, let last = held.last, last.writeID == writeID,
            last.message.to == peer, last.message.term == term,
            case .appendAccepted(let earlier) = last.message.body
        {
            held[held.count - 1].message.body = .appendAccepted(index: max(index, earlier))
        } else {
            held.append((writeID, Message(from: sender, to: peer, term: term, body: body)))
        }
    }

    mutating func release(through writeID: UInt64) {
        let count = held.firstIndex { $0.writeID > writeID } ?? held.count
        for (_, message) in held[..<count] { sendable.append(message) }
        held.removeFirst(count)
    }

    mutating func take() -> [Message] {
        defer { sendable = [] }
        return sendable
    }
}
