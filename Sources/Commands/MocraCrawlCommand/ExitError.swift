/// Ends a command with an exit code and an optional message.
package struct ExitError: Error {
    package static let done: Int32 = 0
    package static let failed: Int32 = 1
    package static let wrongUse: Int32 = 2
    package static let deadLetters: Int32 = 3
    package static let limited: Int32 = 4
    package static let disk: Int32 = 5
    package static let interrupted: Int32 = 11
    package static let forced: Int32 = 13

    package var code: Int32
    package var message: String?

    package init(_ code: Int32, _ message: String? = nil) {
        self.code = code
        self.message = message
    }
}
