/// The names of the files in a Raft directory that both the Raft member and the backup code use.
package enum RaftFiles {
    /// The file that a Raft directory has unless it was restored. No backup includes it.
    package static let liveMarkerName: String = "live-member"
    /// The file in which a backup records its log position.
    package static let recordName: String = "backup.json"
}
