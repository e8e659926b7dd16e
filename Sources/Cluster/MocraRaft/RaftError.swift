/// Why `RaftCore` refused a request. A refused request has no effect.
package enum RaftError: Error, Equatable {
    case noLeader
    case notLeader
    /// The leader has `RaftSettings.uncommittedBytesMax` of uncommitted entries.
    case overloaded
    case transferInProgress
    /// The previous membership change, or the leader's first entry, is not committed yet.
    case changeInProgress
    case unknownMember(MemberID)
    /// This member already has the id or the name.
    case duplicateMember(MemberID)
    case notVoter(MemberID)
    /// The learner lags too far behind to be promoted.
    case notCaughtUp(MemberID)
    /// The group would be left without a voter, or there is no other voter to hand over to.
    case lastVoter
    /// Too few of the resulting voters are reachable to commit the change.
    case wouldLoseQuorum
    /// The stored state contradicts itself, as described.
    case corruptState(String)
}
