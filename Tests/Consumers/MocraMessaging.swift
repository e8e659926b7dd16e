// Built by scripts/check-consumer: passes an encoded value through a queue.
import MocraMessaging

let queue = BoundedQueue<[UInt8]>(capacity: 1)
try await queue.send(MessagePackEncoder().encode(["page": 7]))
queue.close()
var pages: [[String: Int]] = []
for await bytes in queue { pages.append(try MessagePackDecoder().decode(from: bytes)) }
precondition(pages == [["page": 7]])
