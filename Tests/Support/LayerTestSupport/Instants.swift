package import MocraSupport
import TestSupport

/// Parses an RFC 3339 timestamp.
package func instant(_ text: String) throws -> WallClockInstant {
    guard let instant = CalendarDate.parse(text) else { throw TestSupportError("no date: \(text)") }
    return instant
}
