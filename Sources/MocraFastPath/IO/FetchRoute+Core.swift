internal import CMocraIO

extension FetchRoute {
    /// Calls `body` with CMocraIO's options for this route. The pointer is valid only during the call.
    func withOptions<R>(_ body: (UnsafePointer<mocra_proxy_options>) -> R) -> R {
        let type =
            proxy.kind != .http
            ? MOCRA_PROXY_SOCKS5 : isForward ? MOCRA_PROXY_FORWARD : MOCRA_PROXY_CONNECT
        return unsafe proxy.text.withUnsafeBufferPointer { text in
            var options = unsafe mocra_proxy_options(
                type: UInt8(type.rawValue), resolves: resolves && proxy.kind != .socks5,
                credentials: proxy.username != nil, port: proxy.port, text: text.baseAddress,
                host_length: UInt32(proxy.host.utf8.count),
                username_length: UInt32(proxy.username?.utf8.count ?? 0),
                password_length: UInt32(proxy.password.utf8.count))
            return unsafe withUnsafePointer(to: &options) { unsafe body($0) }
        }
    }
}
