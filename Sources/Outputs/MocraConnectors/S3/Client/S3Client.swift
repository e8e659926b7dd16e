internal import MocraConfiguration
internal import MocraFastPath
internal import Synchronization

/// Signs, sends and retries the requests to one bucket. Call `close` to end its I/O thread.
final class S3Client: Sendable {
    private struct State {
        var region: String
        var health: StoreHealth = StoreHealth()
        var hasReportedTrouble: Bool = false
        /// Whether the bucket has accepted a write, so that the settings are known to be right.
        var hasWritten: Bool = false
    }

    private final class SharedInstant: Sendable {
        let value = Mutex(LoopInstant.now())
    }

    private static let credentialCodes: Set<String> = [
        "ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "SignatureDoesNotMatch",
        "TokenRefreshRequired",
    ]
    /// A body of at least this size is sent with `Expect: 100-continue`, so the server can reject it early.
    private static let expectBytes = 1 << 20
    private static let dayMs = 86_400_000
    /// How long credentials that have worked may be refused before that is final.
    private static let rotationMs: Int = 60_000
    /// How soon a request that waits for its retry notices that the client is closed.
    private static let closeCheckMs: Int = 100

    /// The run for which the current task saves a file. Its requests are retried until it is cancelled.
    @TaskLocal static var patience: UploadPatience?

    let bucket: String
    let uploadSlots: UploadSlots = UploadSlots(count: ResourcePlan.process.uploads)
    /// Cleared once the server has answered `If-None-Match` with 501 Not Implemented.
    let supportsConditionalWrites = Atomic(true)
    private let place: String
    private let endpoint: WebURL?
    private let usesPathStyle: Bool
    private let usesFIPS: Bool
    private let isRegionSet: Bool
    private let timeoutMs: Int
    private let retryMs: Int?
    private let backoff: RetrySchedule
    private let onTrouble: @Sendable (String?) -> Void
    private let fetcher: Fetcher
    /// Set if other clients use `fetcher` too.
    private let shared: SharedFetcher?
    private let credentials: AWSCredentialCache
    private let state: Mutex<State>
    private let isClosed = Atomic(false)

    /// - Parameters:
    ///   - retryMs: How long a request is retried. Nil retries until the task is cancelled.
    ///   - onTrouble: Gets the reason when requests keep failing, and nil once they succeed again.
    ///   - sharesThread: For a client that is dropped instead of closed, and of which there may be many.
    init(
        _ location: S3Location, retryMs: Int?, sharesThread: Bool = false,
        onTrouble: @escaping @Sendable (String?) -> Void = { _ in }
    ) throws(AWSError) {
        let connection = location.connection
        let environment = try AWSEnvironment(profile: connection.profile)
        let region = connection.region ?? environment.region
        guard region.map(AWSEnvironment.isRegion) ?? true else {
            throw AWSError("the region must be a name such as eu-west-1")
        }
        var endpoint: WebURL?
        var configured = connection.endpoint
        if configured == nil { configured = try environment.endpoint(of: "S3") }
        if let text = configured {
            endpoint = try AWSEnvironment.url(text, "the endpoint")
        }
        let style = ["path": true, "virtual": false][environment.profile["s3.addressing_style"] ?? ""]
        // AWS's certificate covers only one label in front of its endpoint.
        let isLabel = location.bucket.allSatisfy { $0.isLowercase || $0.isNumber || $0 == "-" }
        usesPathStyle = connection.usesPathStyle ?? style ?? (endpoint != nil || !isLabel)
        usesFIPS = environment.usesFIPS
        bucket = location.bucket
        place = location.place
        self.endpoint = endpoint
        isRegionSet = region != nil
        (timeoutMs, self.retryMs, self.onTrouble) = (connection.timeoutMs, retryMs, onTrouble)
        let retryMaxMs = connection.retryMaxMs ?? max(10_000, connection.retryBaseMs ?? 0)
        backoff = .fullJitter(baseMs: min(connection.retryBaseMs ?? 500, retryMaxMs), maxMs: retryMaxMs)
        state = Mutex(State(region: region ?? "us-east-1"))
        let settings = SharedFetcher.Settings(
            timeoutMs: connection.timeoutMs, caFile: connection.caFile ?? environment.caFile)
        let make = { () throws(AWSError) -> Fetcher in
            try Self.makeFetcher(timeoutMs: settings.timeoutMs, caFile: settings.caFile)
        }
        shared = sharesThread ? try SharedFetcher.with(settings, making: make) : nil
        fetcher = if let shared { shared.fetcher } else { try make() }
        credentials = AWSCredentialCache(profile: connection.profile, fetcher: fetcher)
    }

    deinit {
        // A run that fails to start does not close its sinks.
        if shared == nil, !isClosed.load(ordering: .relaxed) {
            Task { [fetcher] in await fetcher.shutdown() }
        }
    }

    var health: StoreHealth { state.withLock { $0.health } }

    /// Counts local work for an upload as its progress.
    func noteProgress() { state.withLock { $0.health.progressed(after: 0, at: .now()) } }

    /// Fails all requests, including those that are being retried.
    func close() async {
        if !isClosed.exchange(true, ordering: .relaxed), shared == nil { await fetcher.shutdown() }
    }

    /// Returns a successful response, or one with a status that the request expects.
    func send(_ request: S3Request) async throws(AWSError) -> FetchedResponse {
        try await retrying { failures async throws(AWSError) in try await sendOnce(request, after: failures) }
    }

    /// Makes a single attempt.
    func sendOnce(_ request: S3Request, after failures: Int = 0) async throws(AWSError) -> FetchedResponse {
        let (signed, signer) = try await sign(request)
        let response =
            if request.isStreamed {
                try await upload(request, signed: signed, after: failures).get()
            } else if request.result != nil {
                try await awaitResult(of: signed, after: failures)
            } else {
                try await fetch(signed).get()
            }
        // CompleteMultipartUpload can report an error after its status line, or end without a result.
        let isSuccess =
            200..<300 ~= response.status
            && request.result.map { XMLText(response.body).text($0) != nil } ?? true
        let hasWritten = state.withLock { state in
            state.health.isReached = true
            if isSuccess, request.method == "PUT" || request.method == "POST" { state.hasWritten = true }
            return state.hasWritten
        }
        if isSuccess || request.expected.contains(response.status) { return response }
        var error = error(from: response, signer)
        if 200..<300 ~= response.status, error.code.isEmpty {
            error.message =
                hasWritten ? "the response has no result" : "the endpoint did not respond like an S3 server"
        }
        if error.isUnknown, hasWritten, failures < request.unknownFailuresMax { error.isTransient = true }
        throw error
    }

    /// Writes an object to a file. A retry starts again at the beginning.
    func download(_ key: String, to file: FileDescriptor, bytesMax: Int) async throws(AWSError) {
        try await retrying { _ async throws(AWSError) in
            var (request, signer) = try await sign(S3Request("GET", key))
            (request.timeoutMs, request.bodyBytesMax) = (Self.dayMs, 1 << 40)
            let refusal: FetchedResponse?
            do {
                refusal = try await receive(request, into: file, bytesMax: bytesMax)
            } catch let error as FetchError {
                throw AWSError(error)
            } catch let error as FileDescriptor.Failure {
                throw AWSError("cannot write a temporary file (\(error.reason)): set TMPDIR")
            } catch {
                throw error as? AWSError ?? AWSError("\(error)")
            }
            if let refusal { throw self.error(from: refusal, signer) }
        }
    }

    // MARK: Requests

    private static func makeFetcher(timeoutMs: Int, caFile: String?) throws(AWSError) -> Fetcher {
        var configuration = FetchConfiguration()
        // The operator chose the endpoint, and VPC endpoints have private addresses.
        (configuration.addressPolicy, configuration.usesSearchDomains) = (.any, true)
        configuration.caFile = caFile
        configuration.acceptEncoding = ""
        configuration.http2 = false
        (configuration.timeoutMs, configuration.firstByteTimeoutMs) = (timeoutMs, timeoutMs)
        configuration.idleTimeoutMs = timeoutMs
        // S3 closes idle connections within seconds, and a streamed body is not resent automatically.
        (configuration.poolPerHost, configuration.poolIdleMs) = (96, 4_000)
        configuration.receiveBuffers = 128
        do throws(FetchError) {
            configuration.proxy = try FetchProxy.fromEnvironment()
            return try Fetcher(configuration)
        } catch {
            throw AWSError(error.message)
        }
    }

    private func url(of request: S3Request, in region: String) throws(AWSError) -> WebURL {
        let standard = AWSEnvironment.standardEndpoint(of: "s3", in: region, usesFIPS: usesFIPS)
        let base = try AWSEnvironment.url(endpoint?.href ?? standard, "the endpoint")
        var text = "\(base.scheme)://\(usesPathStyle ? "" : bucket + ".")\(base.authority)"
        text += base.path.hasSuffix("/") ? base.path.dropLast() : base.path
        if usesPathStyle { text += "/" + bucket }
        if !usesPathStyle || !request.key.isEmpty {
            text += "/" + AWSSigner.encoded(request.key, keepingSlashes: true)
        }
        if !request.query.isEmpty { text += "?" + AWSSigner.query(request.query) }
        guard let url = try? WebURL(text), S3Location.isAddressable(request.key) else {
            throw AWSError("the bucket and key do not form a valid URL at this endpoint: try path_style=true")
        }
        return url
    }

    private func sign(_ request: S3Request) async throws(AWSError) -> (FetchRequest, AWSSigner) {
        let region = state.withLock { $0.region }
        var signed = FetchRequest(
            try url(of: request, in: region), method: request.method, headers: request.headers,
            body: request.isStreamed ? [] : request.body)
        if request.method == "PUT", let md5 = request.file?.md5 ?? MD5Hasher.base64(of: request.body) {
            signed.headers.append(HeaderField("content-md5", md5))
        }
        let signer = AWSSigner(
            credentials: try await credentials.credentials(region: region), region: region, service: "s3")
        signer.sign(&signed, payload: request.file?.hash ?? ContentHash(bytes: request.body), at: .now())
        return (signed, signer)
    }

    private func fetch(_ request: FetchRequest) async -> Result<FetchedResponse, AWSError> {
        do throws(FetchError) {
            return .success(try await fetcher.response(for: request))
        } catch {
            return .failure(AWSError(error))
        }
    }

    /// Reads a response for as long as its bytes arrive. S3 sends white space until it has a result.
    private func awaitResult(of request: FetchRequest, after failures: Int) async throws(AWSError)
        -> FetchedResponse
    {
        var request = request
        request.timeoutMs = Self.dayMs
        do throws(FetchError) {
            var stream = try await fetcher.stream(request)
            var response = FetchedResponse(url: request.url, status: stream.status, headers: stream.headers)
            while response.body.count < 1 << 20, let piece = try await stream.next() {
                response.body += piece.copy()
                guard response.status == 200 else { continue }
                state.withLock { $0.health.progressed(after: failures, at: .now()) }
            }
            return response
        } catch {
            throw AWSError(error)
        }
    }

    /// Streams a body for as long as the server keeps reading. The fetcher has no timeout for that.
    private func upload(_ source: S3Request, signed request: FetchRequest, after failures: Int) async
        -> Result<FetchedResponse, AWSError>
    {
        let sentAt = SharedInstant()
        var request = request
        (request.timeoutMs, request.expectsContinue) = (Self.dayMs, source.length >= Self.expectBytes)
        request.content = source.content { [self] in
            sentAt.value.withLock { $0 = .now() }
            state.withLock { $0.health.progressed(after: failures, at: .now()) }
        }
        var stalled = AWSError("the upload stalled for \(HumanText.duration(ms: timeoutMs))")
        stalled.isTransient = true
        return await withTaskGroup(of: Result<FetchedResponse, AWSError>.self) { [request, stalled] group in
            group.addTask { await self.fetch(request) }
            group.addTask { [timeoutMs] in
                while case let deadline = sentAt.value.withLock({ $0.advanced(byMs: timeoutMs) }),
                    deadline > .now()
                {
                    let waitMs = LoopInstant.now().milliseconds(to: deadline)
                    guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { break }
                }
                return .failure(stalled)
            }
            defer { group.cancelAll() }
            return await group.next() ?? .failure(stalled)
        }
    }

    /// Writes the body to `file` and returns nil. If the status is not 200, it returns the response instead.
    private func receive(_ request: FetchRequest, into file: FileDescriptor, bytesMax: Int) async throws
        -> FetchedResponse?
    {
        var stream = try await fetcher.stream(request)
        guard stream.status == 200 else {
            var response = FetchedResponse(url: request.url, status: stream.status, headers: stream.headers)
            while response.body.count < 1 << 16, let piece = try await stream.next() {
                response.body += piece.copy()
            }
            return response
        }
        let tooLarge = AWSError("the object is larger than \(bytesMax >> 20) MiB")
        guard stream.header("content-length").flatMap({ Int($0) }) ?? 0 <= bytesMax else { throw tooLarge }
        try file.truncate(to: 0)
        var size = 0
        while let piece = try await stream.next() {
            size += piece.count
            guard size <= bytesMax else { throw tooLarge }
            try file.write(piece.copy())
        }
        guard !stream.isTruncated() else {
            throw AWSError("the server did not confirm the end of the object")
        }
        return nil
    }

    // MARK: Errors

    private func error(from response: FetchedResponse, _ signer: AWSSigner) -> AWSError {
        var error = AWSError(response, hiding: signer.credentials.secrets)
        let region = response.header("x-amz-bucket-region") ?? XMLText(response.body).text("Region")
        if [301, 400].contains(response.status), let region, region != signer.region,
            AWSEnvironment.isRegion(region)
        {
            error.message += "; the bucket is in \(region), not \(signer.region): set the region"
            error.isUnknown = false
            if !isRegionSet {
                state.withLock { $0.region = region }
                error.isTransient = true
            }
        } else if Self.credentialCodes.contains(error.code) {
            error.message += "; check the AWS credentials"
            // If these credentials have worked before, they are probably being rotated, so a retry may
            // succeed.
            error.isTransient = credentials.invalidate() && state.withLock { $0.health.hasSucceeded }
            error.awaitsCredentials = true
            error.isUnknown = false
        } else if error.code == "NoSuchBucket" {
            error.message += "; create the bucket, or check its name and the endpoint"
        } else if error.code == "RequestTimeTooSkewed" {
            error.message += "; correct this machine's clock"
        }
        return error
    }

    /// - Parameter attempt: Gets the number of earlier failures.
    private func retrying<Value>(_ attempt: (Int) async throws(AWSError) -> Value) async throws(AWSError)
        -> Value
    {
        let retryMs = Self.patience == nil ? retryMs : nil
        var failures = 0
        var isSuccess = false
        var deadline: LoopInstant?
        var refusedAt: LoopInstant?
        defer {
            state.withLock { $0.health.ended(after: failures, isSuccess: isSuccess, at: .now()) }
            if isSuccess { reportTrouble() }
        }
        while true {
            guard !isClosed.load(ordering: .relaxed) else { throw .closed }
            do throws(AWSError) {
                let value = try await attempt(failures)
                isSuccess = true
                return value
            } catch {
                guard !isClosed.load(ordering: .relaxed) else { throw .closed }
                guard error.isTransient, !Task.isCancelled else { throw error }
                let now = LoopInstant.now()
                failures += 1
                state.withLock { $0.health.failed(error, failures: failures, at: now) }
                deadline = deadline ?? retryMs.map { now.advanced(byMs: $0) }
                refusedAt = error.awaitsCredentials ? refusedAt ?? now : nil
                // The second attempt is immediate: a stale connection or a new region is no outage.
                if failures == 1 { continue }
                if let deadline, deadline <= now { throw error }
                if let refusedAt, refusedAt.milliseconds(to: now) >= Self.rotationMs { throw error }
                reportTrouble()
                let waitMs = backoff.waitMs(retry: failures - 2, random: .random(in: 0...UInt64.max))
                guard await pause(until: now.advanced(byMs: waitMs)) else { throw error }
            }
        }
    }

    /// Ends early if the client is closed. Returns false if the task is cancelled.
    private func pause(until end: LoopInstant) async -> Bool {
        while !isClosed.load(ordering: .relaxed), case let now = LoopInstant.now(), now < end {
            let waitMs = max(1, min(now.milliseconds(to: end), Self.closeCheckMs))
            guard (try? await Task.sleep(for: .milliseconds(waitMs))) != nil else { return false }
        }
        return true
    }

    /// Reports when the first request starts failing, and when the last has recovered. The lock keeps the
    /// reports in order.
    private func reportTrouble() {
        state.withLock { state in
            let isFailing = state.health.failingCount > 0
            guard exchange(&state.hasReportedTrouble, with: isFailing) != isFailing else { return }
            let report = Self.patience?.reportTrouble ?? onTrouble
            report(isFailing ? "cannot upload to \(place): \(state.health.reason); retrying" : nil)
        }
    }
}
