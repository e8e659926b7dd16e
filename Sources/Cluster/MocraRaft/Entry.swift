/// One entry of the replicated log. Indexes and terms start at 1.
package struct Entry: Sendable, Equatable {
    package enum Payload: Sendable, Equatable {
        /// A new leader appends one, which commits the entries of earlier terms.
        case empty
        case command([UInt8])
        /// The complete membership from this entry on.
        case membership(Membership)
    }

    package var term: UInt64
    package var index: UInt64
    package var payload: Payload

    package init(term: UInt64, index: UInt64, payload: Payload) {
        self.term = term
        self.index = index
        self.payload = payload
    }

    /// What flow control charges for an entry besides its command.
    static let overheadBytes = 24

    /// The approximate encoded size.
    package var sizeBytes: Int {
        switch payload {
        case .empty: Self.overheadBytes
        case .command(let bytes): Self.overheadBytes + bytes.count
        case .membership(let membership):
            membership.members.reduce(Self.overheadBytes) {
                $0 + Self.overheadBytes + $1.name.utf8.count + $1.address.utf8.count
            }
        }
    }
}
