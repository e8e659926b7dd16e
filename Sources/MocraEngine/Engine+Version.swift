import MocraFastPath

extension Engine {
    /// The version of mocra.
    public static let version = Release.version
    #if compiler(>=6.4)
    /// The version of the Swift compiler that built it, as precisely as `#if compiler` can tell.
    package static let swiftVersion = "6.4 or later"
    #else
    /// The version of the Swift compiler that built it, as precisely as `#if compiler` can tell.
    package static let swiftVersion = "6.3"
    #endif
}
