#if Portable
internal import AsyncHTTPClient
internal import NIOCore
internal import NIOHTTP1
internal import NIOHTTP2
internal import NIOHTTPCompression
internal import NIOPosix
internal import NIOSSL

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// The errors of AsyncHTTPClient and SwiftNIO, under the codes that the native transport has for them.
extension FetchError {
    static var totalTimeout: FetchError {
        .transient(.timeoutTotal, "TOTAL_TIMEOUT", "the fetch took longer than the total timeout")
    }

    static var firstByteTimeout: FetchError {
        .transient(.timeoutFirstByte, "FIRST_BYTE_TIMEOUT", "no response within the first-byte timeout")
    }

    static var idleTimeout: FetchError {
        .transient(.timeoutIdle, "IDLE_TIMEOUT", "the response stalled for longer than the idle timeout")
    }

    static var unprocessed: FetchError {
        .transient(.reset, "UNPROCESSED", "the server refused the request without processing it")
    }

    static var lookupTimeout: FetchError { .transient(.dns, "DNS_TIMEOUT", "the DNS lookup timed out") }

    static func unsupported(_ what: String) -> FetchError {
        .invalid("the portable transport does not support \(what)")
    }

    static func transient(_ kind: FetchErrorKind, _ code: String, _ message: String) -> FetchError {
        FetchError(kind: kind, code: code, message: message, isRetryable: true)
    }

    init(portable cause: any Error, on route: PortableRoute, hasHead: Bool) {
        if let own = cause as? FetchError {
            self = own
            return
        }
        self =
            Self.client(cause, hasHead: hasHead) ?? Self.tls(cause, hasHead: hasHead)
            ?? (hasHead ? nil : Self.connecting(cause, on: route)) ?? Self.response(cause, hasHead: hasHead)
            ?? .transient(.reset, "RESET", "the connection failed: \(cause)")
        if route.key.proxy != nil, kind == .connect || code == "CONNECT_TIMEOUT" {
            self = .transient(.proxy, "PROXY_CONNECT", "the proxy could not be reached: \(message)")
        }
        underlying = cause
    }

    /// Whether TLS broke off before anything was sent, for another reason than the server's certificate.
    var isFailedHandshake: Bool {
        if case .handshakeFailed? = underlying as? NIOSSLError { isRetryable } else { false }
    }

    private static func ended(hasHead: Bool) -> FetchError {
        hasHead
            ? .transient(.reset, "BODY_SHORT", "the connection ended before the body was complete")
            : .transient(.reset, "CLOSED_EARLY", "the server closed the connection without a response")
    }

    private static func client(_ cause: any Error, hasHead: Bool) -> FetchError? {
        if cause is CancellationError { return .cancelled }
        return switch cause as? HTTPClientError {
        case nil: nil
        case .cancelled?, .alreadyShutdown?: .cancelled
        case .remoteConnectionClosed?: ended(hasHead: hasHead)
        case .connectTimeout?:
            .transient(.timeoutConnect, "CONNECT_TIMEOUT", "no connection within the connect timeout")
        case .tlsHandshakeTimeout?:
            .transient(.timeoutConnect, "TLS_TIMEOUT", "no TLS handshake within the connect timeout")
        case .proxyAuthenticationRequired?: .transient(.proxy, "PROXY_AUTH", "proxy authentication failed")
        case .invalidProxyResponse?:
            .transient(.proxy, "PROXY_REFUSED", "the proxy refused to make the connection")
        case .socksHandshakeTimeout?, .httpProxyHandshakeTimeout?:
            .transient(.proxy, "PROXY_TIMEOUT", "no connection through the proxy within the connect timeout")
        case .invalidURL?, .traceRequestWithBody?, .invalidLocalAddress?:
            .unsupported("this request: \(cause)")
        default: nil
        }
    }

    private static func tls(_ cause: any Error, hasHead: Bool) -> FetchError? {
        if cause is NIOSSLExtraError {
            return .final(.tls, "TLS_NAME", "the certificate does not match the host name")
        }
        guard cause is NIOSSLError || cause is BoringSSLError else { return nil }
        if cause as? NIOSSLError == .uncleanShutdown { return ended(hasHead: hasHead) }
        // Only its text has BoringSSL's reason.
        return "\(cause)".contains("CERTIFICATE_VERIFY_FAILED")
            ? .final(.tls, "TLS_UNTRUSTED", "the certificate is not trusted, or has expired")
            : .transient(.tls, "TLS_PROTOCOL", "the TLS handshake or a TLS record failed: \(cause)")
    }

    /// These errors let the client repeat a POST, so they must be certain that nothing was sent.
    private static func connecting(_ cause: any Error, on route: PortableRoute) -> FetchError? {
        let number: CInt? = (cause as? IOError)?.errnoCode
        if number == ECONNREFUSED || number == ENOENT {
            return .transient(.connect, "CONNECT_REFUSED", "the connection was refused")
        }
        if number == EAGAIN, route.key.unixSocket != nil {
            return .transient(.connect, "SOCKET_BUSY", "the Unix socket's queue of connections is full")
        }
        // An established connection can end with any other number.
        guard cause is NIOConnectionError || number != nil && !route.hasConnected else { return nil }
        return number == EHOSTUNREACH || number == ENETUNREACH
            ? .transient(.connect, "CONNECT_UNREACHABLE", "the host or network is unreachable")
            : .transient(.connect, "CONNECT_FAILED", "the connection failed: \(cause)")
    }

    private static func response(_ cause: any Error, hasHead: Bool) -> FetchError? {
        switch cause {
        case HTTPParserError.invalidEOFState: ended(hasHead: hasHead)
        case HTTPParserError.headerOverflow:
            .final(.protocol, "HEADER_TOO_LARGE", "the headers are larger than the limit")
        case is HTTPParserError, is NIOHTTPDecoderError:
            .final(.protocol, hasHead ? "CHUNK_SYNTAX" : "NOT_HTTP", "the response is malformed: \(cause)")
        case NIOHTTPDecompression.DecompressionError.limit:
            .final(.bomb, "BOMB", "the body expands beyond the decompression ratio")
        case is NIOHTTPDecompression.DecompressionError, is NIOHTTPDecompression.ExtraDecompressionError:
            .final(.decode, "DECODE", "the compressed body is corrupt or truncated")
        case let closed as NIOHTTP2Errors.StreamClosed where closed.errorCode != .refusedStream || hasHead:
            .transient(.reset, "STREAM_RESET", "the server reset the HTTP/2 stream")
        case is NIOHTTP2Errors.StreamClosed, is NIOHTTP2Errors.CreatedStreamAfterGoaway:
            .unprocessed
        default: nil
        }
    }
}
#endif
