extension JobSeries {
    /// Nil without a schedule. It reads the time zone's file.
    package func schedule() throws(JobRefusal) -> CronExpression? {
        guard let every else { return nil }
        let zone: TimeZoneRules?
        do throws(TimeZoneError) {
            zone = try timeZone.map { name throws(TimeZoneError) in try TimeZoneRules(named: name) }
        } catch {
            throw JobRefusal("--time-zone: \(error)")
        }
        do throws(CronError) {
            return try CronExpression(every, timeZone: zone)
        } catch {
            throw JobRefusal("--every: \(error)")
        }
    }
}
