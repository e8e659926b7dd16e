// Loads the system's time zones.

import Glibc

extension TimeZoneRules {
    private static let wayOut = "use a name such as Europe/Berlin; see `ls /usr/share/zoneinfo`"

    /// Loads a zone such as `Europe/Berlin` from `TZDIR`, or from `/usr/share/zoneinfo`.
    ///
    /// Errors: `TimeZoneError` if the zone does not exist.
    public init(named name: String) throws(TimeZoneError) {
        if ["UTC", "GMT", "Z", "Etc/UTC"].contains(name) {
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
    /// Errors: `TimeZoneError` if `TZ` is invalid.
    public static func current() throws(TimeZoneError) -> TimeZoneRules {
        if var name = variable("TZ") {
            if name.hasPrefix(":") { name.removeFirst() }
            if name.isEmpty { return .utc }
            if name.hasPrefix("/") { return try TimeZoneRules(path: name, name: name) }
            do {
                return try TimeZoneRules(named: name)
            } catch {
                // `TZ` may also hold a rule, as in CET-1CEST,M3.5.0,M10.5.0/3.
                guard let rules = TimeZoneRules(rule: name) else { throw error }
                return rules
            }
        }
        let path = "/etc/localtime"
        guard unsafe access(path, F_OK) == 0 else { return .utc }
        return try TimeZoneRules(path: path, name: linkedName(path) ?? "local")
    }

    init?(rule text: String) {
        guard let rule = TimeZoneRule(text), let standard = rule.standard else { return nil }
        var changes: [Int64] = []
        var offsets = [standard]
        rule.append(to: &changes, &offsets, through: TimeZoneFile.lastYear)
        self.init(name: text, changes: changes, offsets: offsets)
    }

    private init(path: String, name: String) throws(TimeZoneError) {
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            bytes = try SmallFile.read(path)
        } catch {
            let reason = error.code == ENOENT ? "unknown time zone" : "\(path): \(error.reason)"
            throw TimeZoneError(reason: "\(name): \(reason)", wayOut: Self.wayOut)
        }
        guard let rules = TimeZoneFile.rules(bytes, name: name) else {
            throw TimeZoneError(reason: "\(path) is not a supported time zone file", wayOut: Self.wayOut)
        }
        self = rules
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
