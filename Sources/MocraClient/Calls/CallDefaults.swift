/// The settings that every call reads. Reading them from the configuration would copy all of it.
final class CallDefaults: Sendable {
    let timeoutMs: Int
    let bodyBytesMax: Int
    let headers: [HeaderField]
    let cookies: FetchCookieJar?
    let unixSocket: String?
    let hasWindow: Bool

    init(_ configuration: FetchClient.Configuration) {
        timeoutMs = configuration.timeout.roundedUpMs
        bodyBytesMax = configuration.bodyBytesMax
        headers = configuration.headers
        cookies = configuration.cookies
        unixSocket = configuration.unixSocket
        hasWindow = configuration.network.window != nil
    }
}
