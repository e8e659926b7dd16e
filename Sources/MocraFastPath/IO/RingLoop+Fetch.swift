// Awaited fetches. Each uses one continuation, which is resumed on the loop's thread.
internal import CMocraIO
internal import Glibc

extension RingLoop {
    /// Fetches one response; redirects are not followed.
    ///
    /// A call from the loop's own executors needs no thread hop. Other callers go through its mailbox.
    ///
    /// `requested` runs on the loop's thread once the request has been handed to the kernel, before any
    /// response. It runs again if the request is resent, and never if the fetch fails before sending.
    /// - Errors: `FetchError`; `.cancelled` if the task is cancelled.
    /// - Ownership: the response holds buffers of the loop until it is released.
    public func fetch(
        _ request: FetchRequest, requested: (@Sendable () -> Void)? = nil
    ) async throws(FetchError) -> FetchResponse {
        let ticket = FetchTicket(queue: queue, requested: requested, maySend: request.maySend)
        if isCurrent {
            // `withTaskCancellationHandler` leaves the caller's actor. The preference keeps it on this loop
            // instead of the global pool, which saves two thread hops per fetch.
            await withTaskExecutorPreference(taskExecutor) { await wait(request, ticket) }
        } else {
            await wait(request, ticket)
        }
        switch ticket.takeOutcome() {
        case .failed(let error):
            throw error
        case .response(let token, let status, let address):
            // The token holds the slot from completion until release, so this address stays valid.
            let response = unsafe UnsafePointer<mocra_response>(bitPattern: address)!
            return unsafe FetchResponse(
                ResponseLease(loop: self, token: token, response: response), status: status)
        }
    }

    /// Resolves the URL's host and returns the address that a fetch would try first, or nil if the URL uses a
    /// proxy. The result is cached for later fetches.
    ///
    /// Errors and isolation: as for `fetch`.
    public func address(of url: WebURL) async throws(FetchError) -> InternetAddress? {
        var request = FetchRequest(url)
        guard route(of: request) == nil else { return nil }
        request.isLookup = true
        return try await fetch(request).remoteAddress
    }

    /// Applies the address policy to the first address of a request's host, without connecting. Does nothing
    /// if the request uses a proxy, because a lookup would bypass it.
    package func checkAddressPolicy(for request: FetchRequest) async throws(FetchError) {
        guard configuration.addressPolicy == .publicOnly, route(of: request) == nil else { return }
        var lookup = FetchRequest(request.url)
        (lookup.isLookup, lookup.proxy) = (true, request.proxy)
        lookup.usesSearchDomains = request.usesSearchDomains
        guard try await fetch(lookup).remoteAddress?.isPublic == true else {
            throw FetchError(code: MOCRA_ERR_ADDRESS_BLOCKED.rawValue)
        }
    }

    /// Starts the fetch and returns when it is over.
    private func wait(_ request: FetchRequest, _ ticket: FetchTicket) async {
        await withTaskCancellationHandler {
            unsafe await withUnsafeContinuation { (continuation: FetchContinuation) in
                if isCurrent {
                    unsafe start(request, ticket, continuation)
                } else {
                    let boxed = unsafe SendableContinuation(continuation)
                    queue.mail(.closure { [self] in unsafe start(request, ticket, boxed.continuation) })
                }
            }
        } onCancel: {
            ticket.cancel()
        }
    }

    private func start(_ request: FetchRequest, _ ticket: FetchTicket, _ continuation: FetchContinuation) {
        let tag = unsafe state.table.insert(continuation, ticket)
        let failure: FetchError
        if state.isStopping {
            failure = FetchError(code: MOCRA_ERR_CLOSED.rawValue)
        } else if !ticket.begin(tag: tag) {
            failure = FetchError(code: MOCRA_ERR_CANCELLED.rawValue)
        } else {
            do {
                let token = try submit(request, tag: tag, ticket: ticket)
                state.table.started(tag, token: token)
                state.fetchesInFlight += 1
                return
            } catch {
                failure = error
            }
        }
        finish(tag, .failed(failure))
    }

    /// Stores the outcome and resumes the task that waits for `tag`.
    private func finish(_ tag: UInt64, _ outcome: FetchTicket.Outcome) {
        guard let (waiting, ticket) = unsafe state.table.remove(tag) else {
            preconditionFailure("a fetch finished that nobody waits for")
        }
        ticket.finish(outcome)
        unsafe waiting.resume()
    }

    /// Writes the request into a slot of the loop and starts it.
    func submit(
        _ request: FetchRequest, tag: UInt64, ticket: FetchTicket?, streams: Bool = false
    ) throws(FetchError) -> UInt64 {
        var token: UInt64 = 0
        var memory: UnsafeMutablePointer<UInt8>?
        let route = route(of: request)
        let capacity = writer.capacity(for: request, through: route)
        guard let size = UInt32(exactly: capacity) else {
            throw .configuration("a request of \(capacity) bytes is too large: 4 GiB at most")
        }
        let begun = unsafe mocra_fetch_begin(state.loop, size, &token, &memory)
        guard begun == 0 else { throw FetchError(code: begun) }
        let length: (count: Int, head: Int)
        do {
            length = unsafe try writer.write(
                request, through: route,
                into: UnsafeMutableBufferPointer(start: memory, count: capacity))
        } catch {
            unsafe mocra_fetch_release(state.loop, token)
            throw error
        }
        var options = unsafe fetchOptions(request, tag: tag)
        unsafe options.notify_requested = ticket?.requested != nil
        if let ticket, ticket.maySend != nil {
            // The table or the stream keeps the ticket until the fetch has ended.
            unsafe options.may_send_context = Unmanaged.passUnretained(ticket).toOpaque()
            unsafe options.may_send = { context in
                guard let context = unsafe context else { return false }
                return unsafe Unmanaged<FetchTicket>.fromOpaque(context).takeUnretainedValue().maySend?()
                    == true
            }
        }
        unsafe options.stream_body = streams
        if request.expectsContinue, request.contentLength != 0 {
            unsafe options.expect_bytes = UInt32(length.head)
        }
        if let content = request.content {
            unsafe options.stream_content = true
            unsafe options.content_chunked = content.length == nil && !request.upgrades
        }
        var href = request.url.href
        href.withUTF8 { whole in
            let bytes = unsafe UnsafeBufferPointer(rebasing: whole[request.url.hostRange])
            unsafe options.host = bytes.baseAddress
            unsafe options.host_length = UInt32(bytes.count)
            guard let path = request.transfer?.unixSocket else {
                return unsafe begin(token, length.count, &options, route)
            }
            unsafe path.withCString { path in
                unsafe options.unix_path = path
                unsafe begin(token, length.count, &options, route)
            }
        }
        if let content = request.content {
            startUpload(content, token: token, endsWithLastByte: request.transfer != nil)
        }
        return token
    }

    /// The proxy that the request goes through; nil: none.
    func route(of request: FetchRequest) -> FetchRoute? {
        let proxy: FetchProxy?
        switch request.proxy {
        case .asConfigured: proxy = configuration.proxy?.proxy(for: request.url)
        case .direct: proxy = nil
        case .through(let chosen): proxy = chosen
        }
        return proxy.map {
            FetchRoute($0, to: request.url, configuration.addressPolicy, upgrades: request.upgrades)
        }
    }

    /// Starts a fetch whose request was written.
    func begin(_ token: UInt64, _ length: Int, _ options: inout mocra_fetch_options, _ route: FetchRoute?) {
        guard let route else {
            unsafe mocra_fetch_start(state.loop, token, UInt32(length), &options)
            return
        }
        unsafe route.withOptions { proxy in
            unsafe options.proxy = unsafe proxy
            unsafe mocra_fetch_start(state.loop, token, UInt32(length), &options)
        }
    }

    func fetchOptions(_ request: FetchRequest, tag: UInt64) -> mocra_fetch_options {
        // Clamped to the range from zero to one day, which is the configuration's maximum.
        let totalMs = min(max(request.timeoutMs ?? configuration.timeoutMs, 0), 86_400_000)
        let isIdempotent = request.isIdempotent
        var options = unsafe mocra_fetch_options(
            host: nil, host_length: 0, port: request.url.effectivePort, secure: request.url.isSecure,
            head: request.method == "HEAD",
            repeatable: request.resendsOverFreshConnection && isIdempotent, tag: tag,
            total_ns: UInt64(totalMs) * 1_000_000,
            connect_ns: UInt64(configuration.connectTimeoutMs) * 1_000_000,
            first_byte_ns: UInt64(configuration.firstByteTimeoutMs) * 1_000_000,
            idle_ns: UInt64(configuration.idleTimeoutMs) * 1_000_000, notify_requested: false,
            http2: configuration.http2, resends: request.resendsOverFreshConnection, stream_body: false,
            stream_content: false, content_chunked: false, lookup_only: request.isLookup,
            upgrades: request.upgrades, expect_bytes: 0,
            body_bytes_max: UInt64(max(request.bodyBytesMax ?? 0, 0)),
            min_bytes_per_s: request.upgrades ? 0 : UInt64(configuration.minRateBytesPerS ?? 0), proxy: nil,
            media_bytes_max: UInt64(max(request.mediaBytesMax ?? 0, 0)),
            html_bytes_max: UInt64(request.htmlBytesMax ?? 0),
            json_bytes_max: UInt64(request.jsonBytesMax ?? 0),
            idempotent: isIdempotent,
            uses_search: request.usesSearchDomains || configuration.usesSearchDomains,
            keeps_encoded: request.keepsEncodedBody, may_send: nil,
            may_send_context: nil, check: mocra_check(request.check), decoding: MOCRA_DECODING_ALWAYS,
            keeps_trailers: false, total_to_head: false, tells_refusal: false, unix_path: nil, fresh: false,
            finishes_upload: false, unpools_events: false, keeps_partial: request.keepsPartialBody)
        unsafe request.transfer?.apply(to: &options, timeoutMs: request.timeoutMs ?? totalMs)
        return unsafe options
    }

    /// Dispatches a completion to its awaited fetch, upload, stream or batch.
    func complete(_ completion: mocra_completion) {
        let tag = completion.tag
        if completion.error == MOCRA_REQUESTED {
            state.table.ticket(tag)?.requested?()
            return
        }
        if completion.error == MOCRA_ROOM {
            state.uploads[completion.token]?.goOn()
            return
        }
        if tag & (FetchBatchRunner.tagBit | Self.streamBit) == Self.streamBit {
            completeStream(completion)
            return
        }
        state.fetchesInFlight -= 1
        state.leases += 1
        if tag & FetchBatchRunner.tagBit != 0 {
            completeInBatch(completion)
            return
        }
        let response = unsafe mocra_fetch_response(state.loop, completion.token)
        if completion.error != 0 {
            let failed = endUpload(completion.token)
            let error = unsafe failed ?? FetchError(code: completion.error, of: response)
            release(completion.token)
            finish(tag, .failed(error))
        } else {
            endUpload(completion.token)
            finish(
                tag,
                .response(
                    token: completion.token, status: Int(completion.status),
                    address: UInt(bitPattern: response)))
        }
    }

    /// Cancels the awaited fetch with this tag, if it is still running.
    func cancelFetch(tag: UInt64) {
        guard let token = state.table.token(tag) else { return }
        unsafe mocra_fetch_cancel(state.loop, token)
    }
}

/// Carries a continuation to the loop's thread, which resumes it once.
///
/// Guard of `@unchecked Sendable`: handed over, never shared.
@safe private struct SendableContinuation: @unchecked Sendable {
    let continuation: FetchContinuation

    init(_ continuation: FetchContinuation) {
        unsafe self.continuation = continuation
    }
}
