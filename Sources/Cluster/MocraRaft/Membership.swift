/// The members of a Raft group. It takes effect on a member as soon as it is in that member's log.
package struct Membership: Sendable, Equatable {
    package struct Member: Sendable, Equatable {
        package var id: MemberID
        package var name: String
        package var address: String
        /// False for a learner, which receives the log but counts toward no quorum.
        package var isVoter: Bool

        package init(id: MemberID, name: String, address: String, isVoter: Bool) {
            self.id = id
            self.name = name
            self.address = address
            self.isVoter = isVoter
        }
    }

    /// A change to one member. Any majorities before and after such a change overlap.
    package enum Change: Sendable, Equatable {
        case addLearner(MemberID, name: String, address: String)
        case promote(MemberID)
        case remove(MemberID)
        case setAddress(MemberID, String)
    }

    package var members: [Member]

    package init(members: [Member] = []) { self.members = members }

    package subscript(id: MemberID) -> Member? { members.first { $0.id == id } }

    package var voterCount: Int { members.count { $0.isVoter } }

    package func isVoter(_ id: MemberID) -> Bool { members.contains { $0.id == id && $0.isVoter } }

    var quorum: Int { voterCount / 2 + 1 }

    var isValid: Bool { voterCount > 0 && Set(members.map(\.id)).count == members.count }

    func hasQuorum(where counts: (MemberID) -> Bool) -> Bool {
        members.count { $0.isVoter && counts($0.id) } >= quorum
    }

    /// The highest value that a quorum of voters has reached. Quadratic, but it allocates nothing.
    func quorumValue(_ value: (MemberID) -> UInt64) -> UInt64 {
        var best: UInt64 = 0
        for member in members where member.isVoter {
            let candidate = value(member.id)
            if candidate > best, hasQuorum(where: { value($0) >= candidate }) { best = candidate }
        }
        return best
    }

    func applying(_ change: Change) throws(RaftError) -> Membership {
        var result = self
        switch change {
        case .addLearner(let id, let name, let address):
            if let other = members.first(where: { $0.id == id || $0.name == name }) {
                throw .duplicateMember(other.id)
            }
            result.members.append(Member(id: id, name: name, address: address, isVoter: false))
        case .promote(let id): result.members[try position(of: id)].isVoter = true
        case .remove(let id): result.members.remove(at: try position(of: id))
        case .setAddress(let id, let address): result.members[try position(of: id)].address = address
        }
        guard result.voterCount > 0 else { throw .lastVoter }
        return result
    }

    private func position(of id: MemberID) throws(RaftError) -> Int {
        guard let position = members.firstIndex(where: { $0.id == id }) else { throw .unknownMember(id) }
        return position
    }
}
