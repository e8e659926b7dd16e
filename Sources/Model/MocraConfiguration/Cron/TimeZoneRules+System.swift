// Loads the system's time zones.

internal import CTimeZone
import Glibc

extension TimeZoneRules {
    private static let wayOut = "use a name such as Europe/Berlin; see `ls /usr/share/zoneinfo`"

    /// cctz lists a zone's yearly changes for 400 years after the last one in its file.
    private static let periodsMax = 2_048

    /// Loads a zone such as `Europe/Berlin` from `TZDIR`, or from `/usr/share/zoneinfo`.
    ///
    /// Errors: `TimeZoneError` if the zone does not exist.
    public init(named name: String) throws(TimeZoneError) {
        if ["UTC", "GMT", "Z", "Etc/UTC", "UTC0", "GMT0"].contains(name) {
            self = TimeZoneRules(name: name, changes: [], offsets: [0])
            return
        }
        let isName = name.utf8.allSatisfy {
            ASCII.isLetter($0) || ASCII.isDigit($0) || "/_+-".utf8.contains($0)
        }
        guard isName, let first = name.utf8.first, ASCII.isLetter(first) else {
            throw TimeZoneError(
                reason: "\(name.debugDescription) is not a valid time zone name", wayOut: Self.wayOut)
        }
        let folder = Self.variable("TZDIR") ?? "/usr/share/zoneinfo"
        guard unsafe access(folder, R_OK) == 0 else {
            throw TimeZoneError(
                reason: "cannot look up \(name): \(folder) is missing",
                wayOut: "install the tzdata package, or use UTC")
        }
        try self.init(path: folder + "/" + name, name: name)
    }

    /// The machine's zone, from `TZ` or else `/etc/localtime`. UTC if there is neither.
    ///
    /// Errors: `TimeZoneError` if `TZ` is neither a zone's name nor its path.
    public static func current() throws(TimeZoneError) -> TimeZoneRules {
        if var name = variable("TZ") {
            if name.hasPrefix(":") { name.removeFirst() }
            if name.isEmpty { return .utc }
            if name.hasPrefix("/") { return try TimeZoneRules(path: name, name: name) }
            return try TimeZoneRules(named: name)
        }
        let path = "/etc/localtime"
        guard unsafe access(path, F_OK) == 0 else { return .utc }
        return try TimeZoneRules(path: path, name: linkedName(path) ?? "local")
    }

    private init(path: String, name: String) throws(TimeZoneError) {
        // cctz remembers every path that it is given, so it gets only those that exist, in one spelling.
        guard let resolved = FilePaths.resolved(path) else {
            throw TimeZoneError(reason: "\(name): unknown time zone", wayOut: Self.wayOut)
        }
        let periods = unsafe [mocra_time_zone_period](unsafeUninitializedCapacity: Self.periodsMax) {
            $1 = unsafe mocra_time_zone_periods(resolved, $0.baseAddress, Self.periodsMax)
        }
        guard !periods.isEmpty else {
            throw TimeZoneError(reason: "\(path) is not a supported time zone file", wayOut: Self.wayOut)
        }
        self.init(name: name, changes: periods.dropFirst().map(\.start), offsets: periods.map(\.offset))
    }

    /// The zone name after `zoneinfo/` in the resolved path.
    private static func linkedName(_ path: String) -> String? {
        guard let words = FilePaths.resolved(path)?.split(separator: "/") else { return nil }
        guard let folder = words.lastIndex(of: "zoneinfo"), folder + 1 < words.count else { return nil }
        return words[(folder + 1)...].joined(separator: "/")
    }

    private static func variable(_ name: String) -> String? {
        unsafe getenv(name).map { unsafe String(cString: $0) }
    }
}
