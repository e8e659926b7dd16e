// Streamed request bodies. A task on the loop pulls the next chunk whenever the send buffer has space.
internal import CMocraIO

extension RingLoop {
    /// Starts the task that sends the streamed body of a fetch that has just started.
    /// - Parameter endsWithLastByte: Holds the last chunk of a known length back until the content has ended.
    ///   Otherwise the server could respond first, and a complete upload would be reported as unfinished.
    func startUpload(_ content: FetchContent, token: UInt64, endsWithLastByte: Bool) {
        let upload = Upload()
        state.uploads[token] = upload
        upload.task = Task(executorPreference: taskExecutor) { [self] in
            var left = content.length
            do {
                var isLast = false
                while !isLast, !upload.isOver {
                    let piece = try await content.next()
                    isLast = piece == nil
                    let bytes = piece ?? []
                    if let expected = left {
                        left = expected - bytes.count
                        if expected < bytes.count || isLast && expected > 0 { throw WrongLength() }
                    }
                    while endsWithLastByte, left == 0, !isLast {
                        let more = try await content.next()
                        if more?.isEmpty == false { throw WrongLength() }
                        isLast = more == nil
                    }
                    if await !push(bytes, isLast: isLast, upload, token: token) { return }
                }
            } catch {
                fail(upload, token: token, error)
            }
        }
    }

    /// Pushes a chunk and waits for buffer space if needed. Returns false if the fetch has ended.
    private func push(_ bytes: [UInt8], isLast: Bool, _ upload: Upload, token: UInt64) async -> Bool {
        precondition(isCurrent, "content is pushed on the loop's thread")
        guard !upload.isOver else { return false }
        let result = unsafe bytes.withUnsafeBufferPointer { buffer in
            unsafe mocra_fetch_push(state.loop, token, buffer.baseAddress, buffer.count, isLast)
        }
        if result == MOCRA_MORE { await upload.room() }
        return !upload.isOver
    }

    private func fail(_ upload: Upload, token: UInt64, _ error: any Error) {
        guard !upload.isOver else { return }
        upload.error = FetchError(
            kind: .internal, code: "CONTENT", message: "the request body stream failed: \(error)",
            isRetryable: false)
        unsafe mocra_fetch_cancel(state.loop, token)
    }

    /// Stops the upload of a finished fetch.
    /// - Returns: the body producer's error, if that is what ended the fetch.
    @discardableResult
    func endUpload(_ token: UInt64) -> FetchError? {
        guard !state.uploads.isEmpty, let upload = state.uploads.removeValue(forKey: token) else {
            return nil
        }
        upload.isOver = true
        upload.task?.cancel()
        upload.goOn()
        return upload.error
    }
}

private struct WrongLength: Error, CustomStringConvertible {
    var description: String { "its length differs from the declared length" }
}

/// The state of one streamed request body.
///
/// Guard of `@unchecked Sendable`: touched only on the loop's thread.
@safe final class Upload: @unchecked Sendable {
    var isOver = false
    var error: FetchError?
    /// The task that pulls the chunks. It is cancelled when the fetch ends.
    var task: Task<Void, Never>?
    private var waiter: UnsafeContinuation<Void, Never>?

    /// Waits until the send buffer has space or the fetch ends.
    func room() async {
        unsafe await withUnsafeContinuation { unsafe waiter = $0 }
    }

    func goOn() {
        unsafe waiter.take()?.resume()
    }
}
