// What programs call this build.

import MocraFastPath

extension Engine {
    /// The version of mocra.
    public static let version = Release.version
    #if compiler(>=6.4)
    /// The compiler that built it, as far as code can tell.
    package static let swiftVersion = "6.4 or later"
    #else
    /// The compiler that built it, as far as code can tell.
    package static let swiftVersion = "6.3"
    #endif
}
