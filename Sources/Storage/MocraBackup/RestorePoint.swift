package import MocraEngine

/// One of the backups in a destination.
package struct RestorePoint: Sendable {
    /// What `restore --at` asks for.
    package enum Limit: Sendable {
        case time(WallClockInstant)
        /// An index of the Raft log.
        case position(UInt64)

        /// Accepts a number, a backup's name, or an RFC 3339 time.
        package init?(_ text: String) {
            if text.allSatisfy(\.isNumber), let position = UInt64(text) {
                self = .position(position)
            } else if let time = RestorePoint.time(ofName: text) ?? RestorePoint.time(rfc3339: text) {
                self = .time(time)
            } else {
                return nil
            }
        }
    }

    /// When the backup began, as `20260131T030000Z`.
    package var name: String
    /// The Raft log position of a cluster member's backup.
    package var position: UInt64?
    package var region: String?
    /// A short id of the directory that was backed up. Nil if the backup does not record it.
    package var origin: String?
    package var isEncrypted = false
    /// Whether its list of files cannot be read, or a file of a local backup is missing.
    package var isDamaged = false
    package var summary = Backup.Summary()

    package static func time(ofName name: String) -> WallClockInstant? {
        guard let match = name.wholeMatch(of: /(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z/) else { return nil }
        return WallClockInstant(
            archived: "\(match.1)-\(match.2)-\(match.3)T\(match.4):\(match.5):\(match.6)Z")
    }

    /// The name of a new backup, which must sort after the others.
    static func name(at time: WallClockInstant, after newest: String?, in destination: String)
        throws(StoreError) -> String
    {
        let name = ScheduledRun.text(of: WallClockInstant(milliseconds: time.milliseconds / 1_000 * 1_000))
        guard newest.map({ $0 < name }) ?? true else {
            throw .io(
                path: destination,
                reason: "a backup with this timestamp or a later one exists: retry, or check the clock")
        }
        return name
    }

    private static func time(rfc3339 text: String) -> WallClockInstant? {
        guard
            let match = text.wholeMatch(
                of: /(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:\.\d+)?)(?:Z|([+-])(\d\d):(\d\d))/),
            let local = WallClockInstant(archived: "\(match.1)T\(match.2)Z"),
            local.description.hasPrefix(match.1)
        else { return nil }
        let minutes = (Int64(match.4 ?? "") ?? 0) * 60 + (Int64(match.5 ?? "") ?? 0)
        return WallClockInstant(
            milliseconds: local.milliseconds + (match.3 == "-" ? minutes : -minutes) * 60_000)
    }
}
