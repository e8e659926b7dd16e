/// Fits the number of fetches in flight to the machine's link, NAT and memory.
///
/// Set it as ``FetchConfiguration/window`` for bulk fetching, and start as many fetches as you like. Those
/// beyond the window wait their turn, and their timeouts start only then.
///
/// ```swift
/// var configuration = FetchConfiguration()
/// configuration.window = FetchWindow(maxBytesPerS: 12_500_000)
/// ```
///
/// The window starts at 64 fetches. It grows while it is full, and shrinks when transfers crowd the link or
/// SYNs are lost. On a full link, a transfer that makes progress may take up to 20 times its total timeout.
/// All fetchers of a process share one window if they have the same bind address and `maxBytesPerS`.
public struct FetchWindow: Sendable, Equatable {
    /// The maximum bytes to receive per second, including packet headers. Nil uses all of the link.
    public var maxBytesPerS: Int?
    /// The memory limit for the bodies of all the process's fetches. A body counts until its response is
    /// released. Each loop may exceed it by one body.
    public var bodyBytesMax: Int

    /// Creates the settings of a window.
    public init(maxBytesPerS: Int? = nil, bodyBytesMax: Int = 1 << 30) {
        self.maxBytesPerS = maxBytesPerS
        self.bodyBytesMax = bodyBytesMax
    }
}
