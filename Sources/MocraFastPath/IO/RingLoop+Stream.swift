// Streamed fetches. The loop reports the head, then body chunks as they arrive, then the end.
internal import CMocraIO

extension RingLoop {
    /// Marks a stream's tag. It is meaningful only when the batch bit is clear.
    static let streamBit: UInt64 = 1 << 62

    /// Starts a fetch and returns once the response head has arrived. Read the body with `next`. Redirects
    /// are not followed. The body is truncated at `bodyBytesMax` or `maxResponseSizeBytes`. Backpressure
    /// starts once 256 KiB are unread. Over HTTP/2, up to one window more may then arrive.
    /// - Errors: `FetchError`; `.cancelled` when the task was cancelled.
    public func stream(_ request: FetchRequest) async throws(FetchError) -> FetchStream {
        let mailbox = StreamMailbox(loop: self)
        if isCurrent {
            startStream(request, mailbox)
        } else {
            post { [self] in startStream(request, mailbox) }
        }
        do {
            return FetchStream(mailbox, head: try await mailbox.head())
        } catch {
            mailbox.abandon()
            throw error
        }
    }

    private func startStream(_ request: FetchRequest, _ mailbox: StreamMailbox) {
        guard !state.isStopping, !mailbox.isCancelled else {
            let code = state.isStopping ? MOCRA_ERR_CLOSED : MOCRA_ERR_CANCELLED
            mailbox.ended(FetchError(code: code.rawValue), isTruncated: false)
            return
        }
        state.lastStream &+= 1
        let tag = Self.streamBit | UInt64(state.lastStream)
        do throws(FetchError) {
            let ticket = request.maySend.map { FetchTicket(queue: queue, requested: nil, maySend: $0) }
            let token = try submit(request, tag: tag, ticket: ticket, streams: true)
            state.streams[tag] = LoopStream(
                token: token, mailbox: mailbox, keepsPieces: request.keepsPartialBody,
                detaches: request.transfer != nil, ticket: ticket)
            state.fetchesInFlight += 1
            mailbox.tag = tag
        } catch {
            mailbox.ended(error, isTruncated: false)
        }
    }

    /// Cancels a stream's fetch, unless it has already ended.
    func cancelStream(_ mailbox: StreamMailbox) {
        guard let tag = mailbox.tag, let stream = state.streams[tag] else { return }
        unsafe mocra_fetch_cancel(state.loop, stream.token)
    }

    func liftTotalTimeout(of mailbox: StreamMailbox) {
        guard let tag = mailbox.tag, let stream = state.streams[tag] else { return }
        unsafe mocra_fetch_lift_total_timeout(state.loop, stream.token)
    }

    func completeStream(_ completion: mocra_completion) {
        guard let stream = state.streams[completion.tag] else {
            preconditionFailure("a stream that nobody reads has news")
        }
        switch completion.error {
        case MOCRA_HEAD:
            // If the fetch has failed since, it has no head, and its final completion follows.
            if let head = head(completion) { stream.mailbox.headArrived(head) }
        case MOCRA_PIECES:
            stream.mailbox.arrived(takePieces(completion.token))
        default:
            stream.mailbox.arrived(takePieces(completion.token))
            state.fetchesInFlight -= 1
            state.streams[completion.tag] = nil
            let response = unsafe mocra_fetch_response(state.loop, completion.token)
            let isTruncated = unsafe (response?.pointee.flags ?? 0) & UInt32(MOCRA_RESPONSE_TRUNCATED) != 0
            let failed = endUpload(completion.token)
            let error =
                completion.error == 0
                ? nil : unsafe failed ?? FetchError(code: completion.error, of: response)
            if stream.detaches, let response = unsafe response {
                stream.mailbox.detach(unsafe TransferEnding(response))
            }
            unsafe mocra_fetch_release(state.loop, completion.token)
            stream.mailbox.ended(error, isTruncated: isTruncated, keepsPieces: stream.keepsPieces)
        }
    }

    private func head(_ completion: mocra_completion) -> StreamMailbox.Head? {
        var head = StreamMailbox.Head(status: Int(completion.status))
        guard let response = unsafe mocra_fetch_response(state.loop, completion.token),
            unsafe response.pointee.head != nil
        else { return nil }
        unsafe head.isHTTP2 = response.pointee.flags & UInt32(MOCRA_RESPONSE_HTTP2) != 0
        head.timing = unsafe FetchTiming(response)
        head.tls = unsafe FetchTLS(response)
        head.connection = unsafe ConnectionFacts(response)
        unsafe ResponseLease.forEachField(of: response) { head.headers.append(HeaderField($0, $1)) }
        return head
    }

    private func takePieces(_ token: UInt64) -> [RawPiece] {
        var pieces: [RawPiece] = []
        var piece = unsafe mocra_piece()
        while unsafe mocra_fetch_take_piece(state.loop, token, &piece) {
            state.leases += 1
            unsafe pieces.append(
                RawPiece(
                    loop: self, address: UInt(bitPattern: piece.data), count: Int(piece.length),
                    token: piece.token, buffer: piece.buffer))
        }
        return pieces
    }

    func finishRelease(_ piece: RawPiece) {
        state.leases -= 1
        var raw = unsafe mocra_piece(
            data: UnsafePointer(bitPattern: piece.address), length: UInt64(piece.count), token: piece.token,
            buffer: piece.buffer)
        unsafe mocra_piece_release(state.loop, &raw)
    }
}

/// A stream that runs on a loop.
struct LoopStream {
    let token: UInt64
    let mailbox: StreamMailbox
    let keepsPieces: Bool
    /// Whether its unread chunks are copied out of the loop's buffers when it ends.
    let detaches: Bool
    /// Held for the fetch core, which calls its `maySend`.
    let ticket: FetchTicket?
}
