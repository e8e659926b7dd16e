/// The settings that every call reads. Reading them from the configuration would copy all of it.
final class CallDefaults: Sendable {
    let timeoutMs: Int
    let bodyBytesMax: Int
    let headers: [HeaderField]
    let cookies: FetchCookieJar?
    let unixSocket: String?
    let hasWindow: Bool
    let firstByteMs: Int?
    let middleware: [any FetchMiddleware]
    /// The middleware that also runs after a redirect has left the call's origin.
    let limiters: [any FetchMiddleware]

    init(_ configuration: FetchClient.Configuration) {
        timeoutMs = configuration.timeout.roundedUpMs
        bodyBytesMax = configuration.bodyBytesMax
        headers = configuration.headers
        cookies = configuration.cookies
        unixSocket = configuration.unixSocket
        firstByteMs = configuration.firstByteTimeout?.roundedUpMs
        middleware = configuration.middleware
        limiters = middleware.filter { $0 is OriginLimiter }
        hasWindow = configuration.network.window != nil
    }
}
