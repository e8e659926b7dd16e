// Built by scripts/check-consumer: writes a date as a timestamp.
import Foundation
import MocraMessagingFoundation

let bytes = try MessagePackEncoder(.interoperable).encode(Date(timeIntervalSince1970: 1))
precondition(bytes == [0xd6, 0xff, 0, 0, 0, 1])
