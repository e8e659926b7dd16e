internal import ArgumentParser
internal import MocraEngine

/// Checks arguments that name a place to write to.
package enum LocalPath {
    /// Refuses a URL as the value of any of these flags.
    package static func check(_ values: KeyValuePairs<String, String?>) throws {
        for case (let flag, let value?) in values {
            if let reason = FilePaths.refusal(of: value) { throw ValidationError("\(flag): \(reason)") }
        }
    }
}
