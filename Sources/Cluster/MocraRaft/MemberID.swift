/// Identifies a member of a Raft group. An id is never reused: a wiped node joins with a new one.
package typealias MemberID = UInt64
