package import MocraSupport
import TestSupport

/// The moment of an RFC 3339 text.
package func instant(_ text: String) throws -> WallClockInstant {
    guard let instant = CalendarDate.parse(text) else { throw TestSupportError("no date: \(text)") }
    return instant
}
