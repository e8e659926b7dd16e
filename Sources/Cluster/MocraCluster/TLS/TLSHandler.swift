import COpenSSL
package import NIOCore

/// TLS for a SwiftNIO channel, by the OpenSSL that the fetch client uses. It goes first in the pipeline.
///
/// OpenSSL reads and writes two memory buffers, so no call blocks or is partial. Writes wait for the end of
/// the handshake. A failure is reported as a `TLSError`, and closes the channel.
@safe package final class TLSHandler: ChannelDuplexHandler {
    package typealias InboundIn = ByteBuffer
    package typealias InboundOut = ByteBuffer
    package typealias OutboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private enum State {
        case handshaking, open, closed
    }

    /// The plaintext of one record (RFC 8446 §5.1).
    private static let recordBytesMax: Int = 16_384
    /// A record with the fatal alert `protocol_version` (RFC 8446 §6).
    private static let versionAlert: [UInt8] = [21, 3, 3, 0, 2, 2, 70]

    private let connection: OpaquePointer
    /// Owned by `connection`.
    private let input: OpaquePointer
    private let output: OpaquePointer
    private let closeTimeout: TimeAmount
    private var state: State = .handshaking
    private var isInputClosed: Bool = false
    private var isOutputClosed: Bool = false
    /// The mark is at the last write that was flushed.
    private var writes = MarkedCircularBuffer<(plaintext: ByteBuffer, promise: EventLoopPromise<Void>?)>(
        initialCapacity: 4)

    /// - Parameter closeTimeout: How long a close waits for the socket to take what was written.
    package init(_ context: TLSContext, isClient: Bool, closeTimeout: TimeAmount) {
        guard let connection = unsafe SSL_new(context.handle), let input = unsafe BIO_new(BIO_s_mem()),
            let output = unsafe BIO_new(BIO_s_mem())
        else { preconditionFailure("out of memory for a TLS connection") }
        unsafe (self.connection, self.input, self.output) = (connection, input, output)
        self.closeTimeout = closeTimeout
        unsafe SSL_set_bio(connection, input, output)
        if isClient {
            unsafe SSL_set_connect_state(connection)
        } else {
            unsafe SSL_set_accept_state(connection)
        }
    }

    deinit { unsafe SSL_free(connection) }

    /// Whether the peer's verified certificate has the DNS name.
    func isPeerNamed(_ name: String) -> Bool {
        unsafe state == .open && TLSContext.certificate(SSL_get0_peer_certificate(connection), names: name)
    }

    // MARK: Inbound events

    package func handlerAdded(context: ChannelHandlerContext) {
        if context.channel.isActive { advance(context) }
    }

    package func handlerRemoved(context: ChannelHandlerContext) { end() }

    package func channelActive(context: ChannelHandlerContext) {
        context.fireChannelActive()
        advance(context)
    }

    package func channelInactive(context: ChannelHandlerContext) {
        let wasHandshaking = state == .handshaking
        end()
        if wasHandshaking { context.fireErrorCaught(TLSError.closedDuringHandshake) }
        context.fireChannelInactive()
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard state != .closed, !isInputClosed else { return }
        _ = unsafe Self.unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            unsafe BIO_write(input, bytes.baseAddress, Int32(bytes.count))
        }
        advance(context)
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event as? ChannelEvent == .inputClosed else {
            return context.fireUserInboundEventTriggered(event)
        }
        if state == .handshaking { fail(.closedDuringHandshake, context) } else { closeInput(context) }
    }

    // MARK: Outbound events

    package func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard state != .closed, !isOutputClosed else {
            promise?.fail(state == .closed ? ChannelError.ioOnClosedChannel : .outputClosed)
            return
        }
        writes.append((Self.unwrapOutboundIn(data), promise))
    }

    package func flush(context: ChannelHandlerContext) {
        writes.mark()
        encrypt(context)
        context.flush()
    }

    package func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        guard mode != .input else {
            promise?.fail(ChannelError.operationUnsupported)
            return
        }
        guard state == .open else {
            end()
            return context.close(promise: promise)
        }
        writes.mark()
        encrypt(context)
        let sent = sendCloseNotify(context)
        guard mode == .all else { return context.close(mode: .output, promise: promise) }
        end()
        // Closing the socket discards what it has not yet taken.
        let socket = NIOLoopBound(context, eventLoop: context.eventLoop)
        let timer = context.eventLoop.scheduleTask(in: closeTimeout) { socket.value.close(promise: nil) }
        context.channel.closeFuture.cascade(to: promise)
        sent.whenComplete { _ in
            timer.cancel()
            socket.value.close(promise: nil)
        }
    }

    // MARK: OpenSSL

    /// Continues the handshake, and then decrypts what has arrived.
    private func advance(_ context: ChannelHandlerContext) {
        if state == .handshaking {
            ERR_clear_error()
            let result = unsafe SSL_do_handshake(connection)
            if result == 1 {
                state = .open
                encrypt(context)
                context.flush()
            } else {
                stop(after: result, context)
            }
            if state != .closed { sendOwnRecords(context) }
        }
        // The handlers behind this one may write or close before each `fireChannelRead` returns.
        while state == .open, !isInputClosed {
            let waiting = unsafe BIO_ctrl_pending(input) + Int(SSL_pending(connection))
            guard waiting > 0 else { break }
            var plaintext = context.channel.allocator.buffer(capacity: min(waiting, Self.recordBytesMax))
            var result: Int32 = 0
            ERR_clear_error()
            unsafe plaintext.writeWithUnsafeMutableBytes(minimumWritableBytes: 1) { bytes in
                result = unsafe SSL_read(connection, bytes.baseAddress, Int32(bytes.count))
                return Int(max(0, result))
            }
            guard result > 0 else {
                stop(after: result, context)
                break
            }
            context.fireChannelRead(Self.wrapInboundOut(plaintext))
        }
        guard state == .open, unsafe BIO_ctrl_pending(output) > 0 else { return }
        // In TLS 1.2 this is the alert that refuses a renegotiation. A peer could request those without end
        // and read none.
        guard unsafe SSL_version(connection) == TLS1_3_VERSION else {
            return fail(TLSError(description: "the peer tried to renegotiate"), context)
        }
        sendOwnRecords(context)
    }

    /// Handles the result of a call that made no progress.
    private func stop(after result: Int32, _ context: ChannelHandlerContext) {
        switch unsafe SSL_get_error(connection, result) {
        case SSL_ERROR_WANT_READ: break
        case SSL_ERROR_ZERO_RETURN where state == .open: closeInput(context)
        default:
            var reason = TLSError.takeReason()
            let verification = unsafe SSL_get_verify_result(connection)
            if verification != X509_V_OK {
                reason += ": " + (unsafe String(cString: X509_verify_cert_error_string(verification)))
            }
            fail(TLSError(description: reason), context)
        }
    }

    private func encrypt(_ context: ChannelHandlerContext) {
        while state == .open, writes.hasMark {
            var (plaintext, promise) = writes.removeFirst()
            // A record at a time, so that OpenSSL's buffer stays small.
            var records = context.channel.allocator.buffer(
                capacity: plaintext.readableBytes + plaintext.readableBytes / 256 + 64)
            while let slice = plaintext.readSlice(length: min(plaintext.readableBytes, Self.recordBytesMax)),
                slice.readableBytes > 0
            {
                ERR_clear_error()
                let result = unsafe slice.withUnsafeReadableBytes { bytes in
                    unsafe SSL_write(connection, bytes.baseAddress, Int32(bytes.count))
                }
                guard result > 0 else {
                    let error = TLSError(description: TLSError.takeReason())
                    promise?.fail(error)
                    return fail(error, context)
                }
                takeRecords(into: &records)
            }
            context.write(Self.wrapOutboundOut(records), promise: promise)
        }
    }

    private func takeRecords(into records: inout ByteBuffer) {
        let count = unsafe BIO_ctrl_pending(output)
        unsafe records.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { bytes in
            Int(max(0, unsafe BIO_read(output, bytes.baseAddress, Int32(count))))
        }
    }

    /// Sends what OpenSSL wrote by itself: handshake messages, key updates and alerts.
    private func sendOwnRecords(_ context: ChannelHandlerContext) {
        guard unsafe BIO_ctrl_pending(output) > 0 else { return }
        var records = ByteBuffer()
        takeRecords(into: &records)
        context.writeAndFlush(Self.wrapOutboundOut(records), promise: nil)
    }

    /// The result completes when the socket has taken everything that was written.
    private func sendCloseNotify(_ context: ChannelHandlerContext) -> EventLoopFuture<Void> {
        if state == .open, !isOutputClosed { unsafe SSL_shutdown(connection) }
        ERR_clear_error()
        isOutputClosed = true
        var records = ByteBuffer()
        takeRecords(into: &records)
        return context.writeAndFlush(Self.wrapOutboundOut(records))
    }

    // MARK: Ending

    /// Called when the peer has sent close_notify or a FIN. A bare FIN is safe to accept, because HTTP and
    /// the Raft protocol both delimit their messages, and so detect truncation.
    private func closeInput(_ context: ChannelHandlerContext) {
        guard !isInputClosed else { return }
        isInputClosed = true
        // If the option cannot be read, assume that the channel does not support half-closure.
        if (try? context.channel.syncOptions?.getOption(.allowRemoteHalfClosure)) == true {
            context.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        } else {
            close(context: context, mode: .all, promise: nil)
        }
    }

    private func fail(_ error: TLSError, _ context: ChannelHandlerContext) {
        end()
        // OpenSSL sends no alert for input that is not TLS. A peer that gets one can tell what is wrong.
        if unsafe error != .closedDuringHandshake && BIO_number_written(output) == 0 {
            context.writeAndFlush(Self.wrapOutboundOut(ByteBuffer(bytes: Self.versionAlert)), promise: nil)
        }
        sendOwnRecords(context)
        context.fireErrorCaught(error)
        context.close(promise: nil)
    }

    private func end() {
        state = .closed
        while let write = writes.popFirst() { write.promise?.fail(ChannelError.ioOnClosedChannel) }
    }
}
