internal import CMocraIO

/// A streamed response to a request that has `transfer` options. It holds none of the loop's buffers once the
/// fetch has ended.
///
/// The reader decodes the body, a little at a time. The loop would have to decode all that it receives, so a
/// slow reader of a highly compressed body would need unbounded memory.
///
/// Guard of `@unchecked Sendable`: its owner calls `next` serially.
package final class TransferStream: @unchecked Sendable {
    /// The response without its body, and with the headers as received.
    package let head: FetchedResponse
    private let stream: FetchStream
    private let decoder: StepDecoder?
    private var isAtEnd = false
    private var failure: FetchError?

    package init(_ request: FetchRequest, on fetcher: Fetcher) async throws(FetchError) {
        var encoded = request
        encoded.transfer?.decodes = false
        let stream = try await fetcher.stream(encoded)
        var head = FetchedResponse(
            url: request.url, status: stream.status, headers: stream.headers, timing: stream.timing,
            isHTTP2: stream.isHTTP2)
        head.tls = stream.tls
        let isWhole = request.method != "HEAD" && ![204, 206, 304].contains(head.status)
        decoder =
            request.transfer?.decodes == true && isWhole
            ? try StepDecoder(head.headers, ratioMax: fetcher.loops[0].configuration.maxDecompressionRatio)
            : nil
        self.head = head
        self.stream = stream
    }

    /// Whether a content coding is removed from the body.
    package var isDecoded: Bool { decoder != nil }

    /// Valid once `next` has returned nil.
    package var ending: TransferEnding {
        var ending = stream.mailbox.ending
        if decoder?.isUnconfirmed == true { ending.isTruncated = true }
        return ending
    }

    /// Ends the fetch. Any thread may call it.
    package func cancel() { stream.mailbox.cancel() }

    /// The next non-empty chunk, or nil at the end. If the fetch failed, buffered chunks are returned before
    /// the error is thrown.
    package func next() async throws(FetchError) -> [UInt8]? {
        guard let decoder else { return try await received() }
        while !decoder.isFinished {
            let output: [UInt8]
            if decoder.hasInput {
                output = try decoder.step()
            } else if let input = try await received() {
                decoder.add(input)
                continue
            } else {
                output = try decoder.finish(isWhole: !stream.mailbox.ending.isTruncated)
            }
            if !output.isEmpty { return output }
        }
        return nil
    }

    private func received() async throws(FetchError) -> [UInt8]? {
        if !isAtEnd {
            do {
                if let piece = try await stream.mailbox.nextPiece() { return piece.leased().copy() }
            } catch {
                failure = error
            }
            isAtEnd = true
            let rest = stream.mailbox.takeRest()
            if !rest.isEmpty { return rest }
        }
        if let failure { throw failure }
        return nil
    }
}

/// Decodes a body in steps whose output is bounded.
@safe private final class StepDecoder {
    /// The input of one feed. gzip expands it to at most 0.5 MiB, and zstd to 16 MiB.
    private static let sliceBytes = 512
    /// A step ends once it has this much output.
    private static let stepBytes = 64 << 10
    /// More output than this from one feed is a bomb. Only Brotli and chains of codings can get there.
    private static let feedBytesMax = 32 << 20

    private let decoders: OpaquePointer
    private let decoder: OpaquePointer
    private var output = unsafe mocra_bytes()
    private var input: ArraySlice<UInt8> = []
    private var decodedBytes = 0
    private(set) var isFinished = false
    /// The coding ended between two blocks, so the content may be incomplete.
    private(set) var isUnconfirmed = false

    /// Nil if the headers name no coding, or an unknown one.
    init?(_ headers: [HeaderField], ratioMax: Int) throws(FetchError) {
        var coding: UInt16 = 0
        for field in headers where field.isNamed("content-encoding") {
            var value = field.value
            coding = value.withUTF8 { [coding] in unsafe mocra_coding_add(coding, $0.baseAddress, $0.count) }
        }
        guard coding != 0, coding != UInt16(MOCRA_CODING_UNKNOWN.rawValue) else { return nil }
        var options = mocra_decoder_options(
            coding: UInt32(coding), ratio_max: UInt32(ratioMax), decoded_max: Self.feedBytesMax, expected: 0,
            gather: false)
        var pool: OpaquePointer?
        var made: OpaquePointer?
        var result = unsafe mocra_decoders_create(&pool)
        if result == MOCRA_OK { result = unsafe mocra_decoder_create(pool, &options, &made) }
        guard result == MOCRA_OK, let decoders = unsafe pool, let decoder = unsafe made else {
            if let pool = unsafe pool { unsafe mocra_decoders_destroy(pool) }
            throw FetchError(code: result)
        }
        unsafe self.decoders = decoders
        unsafe self.decoder = decoder
    }

    deinit {
        unsafe mocra_bytes_free(&output)
        unsafe mocra_decoder_destroy(decoder)
        unsafe mocra_decoders_destroy(decoders)
    }

    var hasInput: Bool { !input.isEmpty }

    /// Replaces the input, so call it only when `hasInput` is false.
    func add(_ bytes: [UInt8]) { input = bytes[...] }

    func step() throws(FetchError) -> [UInt8] {
        while hasInput, unsafe output.length < Self.stepBytes {
            let slice = input.prefix(Self.sliceBytes)
            input = input.dropFirst(Self.sliceBytes)
            unsafe mocra_decoder_raise_limit(decoder, decodedBytes + output.length + Self.feedBytesMax)
            try check(
                unsafe slice.withUnsafeBufferPointer {
                    unsafe mocra_decoder_feed(decoder, $0.baseAddress, $0.count, &output)
                })
        }
        return takeOutput()
    }

    func finish(isWhole: Bool) throws(FetchError) -> [UInt8] {
        isFinished = true
        let result = unsafe mocra_decoder_finish(decoder, isWhole, &output)
        let ending =
            result == MOCRA_ERR_DECODE.rawValue ? unsafe mocra_decoder_ending(decoder) : MOCRA_ENDING_BROKEN
        if ending == MOCRA_ENDING_BROKEN { try check(result) }
        isUnconfirmed = ending == MOCRA_ENDING_FLUSHED
        return takeOutput()
    }

    private func check(_ result: Int32) throws(FetchError) {
        guard result != MOCRA_OK else { return }
        throw FetchError(code: result == MOCRA_ERR_TOO_LARGE.rawValue ? MOCRA_ERR_BOMB.rawValue : result)
    }

    private func takeOutput() -> [UInt8] {
        let bytes = unsafe Array(UnsafeBufferPointer(start: output.data, count: output.length))
        decodedBytes += bytes.count
        unsafe output.length = 0
        return bytes
    }
}
