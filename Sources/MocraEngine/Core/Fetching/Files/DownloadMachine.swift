package import MocraFastPath

/// Takes a download from its first response to a whole file: it decides when to continue, to renew a signed
/// URL or to start again, and checks every join.
///
/// A failing server may send an error message in place of the file's bytes. So each request asks for the last
/// bytes again, and the machine holds enough of them back to drop such a message.
///
/// Source: RFC 9110 §8.8.2.2, §13.1.5, §14.4 and §15.3.7.
package struct DownloadMachine: Sendable {
    enum Action: Sendable, Equatable {
        /// Pass on the next bytes of the open response, or its end.
        case receive
        /// Send `nextRequest` after this pause, and pass on its response or its failure.
        case request(pauseMs: Int)
        /// The file is whole.
        case finish
        /// The signed URL was refused. The bytes so far stay useful for `renew`.
        case expire
        /// The bytes so far are useless.
        case restart
    }

    /// A refusal of a URL to which a temporary redirect has led.
    package struct Refusal {
        /// What the download has spent of `renewalBudget`. Zero until its first renewal.
        package var spent: UInt8
        /// Whether the URL was requested as soon as its host's delay allowed.
        package var wasPrompt: Bool
        /// Whether an earlier attempt, or an earlier start of the download, has used the same URL.
        package var isRetry: Bool

        package init(spent: UInt8, wasPrompt: Bool, isRetry: Bool) {
            self.spent = spent
            self.wasPrompt = wasPrompt
            self.isRetry = isRetry
        }
    }

    package enum Renewal: Equatable {
        /// The URL cannot have expired, so the response stands.
        case unneeded
        /// Ask the redirect's source for a new URL.
        case ask(spent: UInt8)
        /// It may have expired, but further renewals are unlikely to help now.
        case exhausted
    }

    /// What a request counts as if it has made no progress.
    private enum Setback {
        case stall
        /// A 429 or a 503.
        case overload
        /// A response that has ended in order.
        case shortRange
    }

    /// The statuses with which stores refuse an expired signature. GitHub's has 618.
    package static let expiryStatuses: Set<Int> = [400, 401, 403, 410, 618]
    static let overlapBytes: Int = 1 << 10
    /// The longest error message that can be dropped without starting again.
    static let rewindBytes: Int = 32 << 10
    /// What a rewind leaves, so that the next range does not begin at 0, which may get a 200.
    private static let anchorBytes: Int = 2 * overlapBytes
    private static let settleBytes: Int = 256 << 10
    /// Less is no progress worth another connection.
    private static let progressBytesMin: Int = 16 << 10
    private static let stallsMax: Int = 3
    /// The host's backoff spreads this many over a minute.
    private static let overloadsMax: Int = 6
    /// A file of unknown size ends with its last bytes, and with their check.
    private static let shortRangesMax: Int = 2
    private static let renewalBudget: UInt8 = 8
    /// From this score on, a host's refusals are taken at their word, until it serves something.
    private static let refusalScoreMax: Int = 8

    /// The size of the file, once a response has told it.
    private(set) var total: Int?
    private var request: FetchRequest
    /// Nil if the download cannot continue.
    private let validator: HeaderField?
    private let isSigned: Bool

    /// The bytes that follow those that `takeSettled` has returned.
    private var pending: [UInt8] = []
    private var settledBytes: Int = 0
    /// The offset of the open response's next byte.
    private var position: Int = 0
    /// The offset after the latest range.
    private var rangeEnd: Int?
    /// Whether the last bytes came after a break or at the end of a range, and no response has repeated them.
    private var isEndInDoubt: Bool = false
    private var hasBroken: Bool = false

    /// The size at the last progress.
    private var progressAt: Int = 0
    /// The requests since then, by their `Setback`.
    private var stalls: Int = 0
    private var overloads: Int = 0
    private var shortRanges: Int = 0
    /// The largest size from which it has rewound, and how often it has without getting beyond that.
    private var rewinds: (from: Int, count: Int) = (0, 0)
    /// Whether no join has matched since the last rewind.
    private var isRewound: Bool = false
    /// The largest size at a renewal; nil before the first.
    private var renewedAt: Int?
    /// Whether the current URL has delivered a part of the file.
    private var wasServed: Bool = true

    /// Takes the head of the first response. Only a whole file, as it is stored and with a strong validator,
    /// can continue.
    ///
    /// - Parameter isSigned: Whether a redirect's source can renew the URL.
    init(_ request: FetchRequest, status: Int, headers: [HeaderField], isSigned: Bool) {
        func value(_ name: String) -> String? { CacheRules.value(name, headers) }
        let takesRanges =
            request.method == "GET" && status == 200 && CacheRules.value("range", request.headers) == nil
            && Self.isUnencoded(headers) && value("accept-ranges")?.lowercased() != "none"
        self.request = request
        self.isSigned = isSigned
        validator = takesRanges ? Self.strongValidator(in: headers) : nil
        total = request.method == "HEAD" ? nil : Self.length(in: headers)
    }

    var size: Int { settledBytes + pending.count }
    var canContinue: Bool { validator != nil }

    /// The request for the overlap and all that follows it.
    var nextRequest: FetchRequest {
        var next = request
        next.headers.append(HeaderField("Range", "bytes=\(position)-"))
        if let validator { next.headers.append(HeaderField("If-Range", validator.value)) }
        return next
    }

    /// False for a URL that may name another file: a validator tells only the versions of one resource apart.
    package func mayContinue(at url: WebURL) -> Bool {
        url.origin == request.url.origin && url.path == request.url.path
    }

    /// The size of a body after decoding, if its response tells that. Chunks override a length.
    static func length(in headers: [HeaderField]) -> Int? {
        guard isUnencoded(headers), CacheRules.value("transfer-encoding", headers) == nil else { return nil }
        return CacheRules.value("content-length", headers).flatMap { Int($0) }.map { max(0, $0) }
    }

    // MARK: Events

    /// Takes the next bytes of the open response.
    mutating func received(_ bytes: RawSpan) -> Action {
        unsafe bytes.withUnsafeBytes { bytes in
            let repeated = min(bytes.count, size - position)
            if repeated > 0 {
                let known = pending[(position - settledBytes)...].prefix(repeated)
                guard unsafe known.elementsEqual(bytes.prefix(repeated)) else { return rewind() }
                if position + repeated == size {
                    isRewound = false
                    isEndInDoubt = false
                }
            }
            let count = max(repeated, min(bytes.count, (rangeEnd ?? .max) - position))
            unsafe pending.append(contentsOf: UnsafeRawBufferPointer(rebasing: bytes[repeated..<count]))
            position += count
            if count > repeated, hasBroken { isEndInDoubt = true }
            return count < bytes.count ? ended(isOrderly: false) : .receive
        }
    }

    /// The open response has ended, or the request has failed without one.
    mutating func ended(isOrderly: Bool) -> Action {
        guard canContinue else { return isOrderly ? .finish : .restart }
        let isAtEnd = total.map { position == $0 } ?? (rangeEnd == nil && isOrderly)
        if !hasBroken, !isOrderly || !isAtEnd {
            hasBroken = true
            isEndInDoubt = true
        }
        if isAtEnd, !isEndInDoubt { return .finish }
        return retry(after: isOrderly ? .shortRange : .stall)
    }

    /// The reader has left a sound response at a limit of its own, and now wants the rest.
    mutating func paused() { position = max(0, size - Self.overlapBytes) }

    /// Takes the head of the response to `nextRequest`.
    mutating func responded(status: Int, headers: [HeaderField]) -> Action {
        if isSigned, Self.expiryStatuses.contains(status) { return .expire }
        if status == 429 || status >= 500 {
            return retry(after: status == 429 || status == 503 ? .overload : .stall)
        }
        let range = CacheRules.value("content-range", headers)?.lowercased()
        if status == 416, total == nil, position == size, range == nil || range == "bytes */\(size)" {
            return .finish
        }
        guard status == 206, Self.isUnencoded(headers), isSameVersion(headers), let range, takeRange(range)
        else { return .restart }
        wasServed = true
        return .receive
    }

    /// Continues at a URL that has replaced the expired one, and for which `mayContinue` is true.
    mutating func renew(_ renewed: FetchRequest) {
        request = renewed
        renewedAt = max(size, renewedAt ?? 0)
        wasServed = false
    }

    /// Decides about a signed URL that was refused. Progress costs nothing, a wait in our own queue little,
    /// and a transfer without progress half of the budget.
    ///
    /// - Parameters:
    ///   - download: Set if the refusal has interrupted one.
    ///   - refusalScore: The evidence that the host refuses any URL. Set it to 0 when the host serves one.
    package static func renewal(
        after refusal: Refusal, of download: DownloadMachine?, refusalScore: inout Int
    )
        -> Renewal
    {
        if let download, download.hasProgressed(since: download.renewedAt ?? 0) {
            refusalScore = 0
            if download.renewedAt != nil || refusal.spent == 0 { return .ask(spent: 1) }
            // It has started again under this URL, as it would forever if each URL had another version.
            return refusal.spent < renewalBudget ? .ask(spent: refusal.spent + 2) : .exhausted
        }
        let wasUsed = refusal.isRetry || download?.wasServed == true
        guard wasUsed || !refusal.wasPrompt else {
            refusalScore += refusalScoreMax / 2
            return download == nil ? .unneeded : .exhausted
        }
        if refusal.spent > 0 { refusalScore += 1 }
        guard refusal.spent < renewalBudget, refusalScore < refusalScoreMax else { return .exhausted }
        return .ask(spent: refusal.spent + (wasUsed ? renewalBudget / 2 : 1))
    }

    /// The bytes that no check can take back any more, once there are enough for a write.
    mutating func takeSettled() -> [UInt8]? {
        let heldBack = canContinue ? Self.rewindBytes + Self.anchorBytes : 0
        guard pending.count >= Self.settleBytes + heldBack else { return nil }
        let last = Array(pending.suffix(heldBack))
        pending.removeLast(heldBack)
        settledBytes += pending.count
        return exchange(&pending, with: last)
    }

    /// The last bytes, after `finish`.
    mutating func takeRest() -> [UInt8] {
        settledBytes += pending.count
        return exchange(&pending, with: [])
    }

    // MARK: Requests

    private func hasProgressed(since earlier: Int) -> Bool {
        size - earlier >= Self.progressBytesMin || size > earlier && size == total
    }

    private mutating func retry(after setback: Setback) -> Action {
        if hasProgressed(since: progressAt) {
            progressAt = size
            stalls = 0
            overloads = 0
            shortRanges = 0
        } else if setback == .shortRange, shortRanges < Self.shortRangesMax {
            shortRanges += 1
        } else if setback == .overload {
            overloads += 1
        } else {
            stalls += 1
        }
        guard stalls <= Self.stallsMax, overloads <= Self.overloadsMax else { return .restart }
        // Only a request beyond the end finds the size of a file whose ranges all had the length `*`.
        let seeksEnd = total == nil && rangeEnd == size && !isEndInDoubt
        position = seeksEnd ? size : max(0, size - Self.overlapBytes)
        return .request(pauseMs: 250 << max(stalls, overloads))
    }

    /// Drops the last bytes, which a response has contradicted. If the earlier ones differ too, the file has
    /// changed or the message was longer.
    private mutating func rewind() -> Action {
        rewinds.count = size - rewinds.from >= Self.progressBytesMin ? 1 : rewinds.count + 1
        rewinds.from = max(rewinds.from, size)
        guard !isRewound, rewinds.count <= Self.stallsMax, pending.count > Self.anchorBytes else {
            return .restart
        }
        pending.removeLast(min(Self.rewindBytes, pending.count - Self.anchorBytes))
        isRewound = true
        isEndInDoubt = true
        hasBroken = true
        progressAt = size
        stalls = 0
        return retry(after: .stall)
    }

    // MARK: Headers

    private static func strongValidator(in headers: [HeaderField]) -> HeaderField? {
        if let tag = CacheRules.value("etag", headers) {
            return tag.hasPrefix("\"") ? HeaderField("etag", tag) : nil
        }
        // A file may change twice within the second of its date, unless that is long past.
        guard let modified = CacheRules.value("last-modified", headers),
            let changedAt = HTTPDate.parse(modified[...]),
            let sentAt = CacheRules.value("date", headers).flatMap({ HTTPDate.parse($0[...]) }),
            sentAt.milliseconds - changedAt.milliseconds >= 60_000
        else { return nil }
        return HeaderField("last-modified", modified)
    }

    /// Some servers ignore `If-Range`, so the validator is compared too. A 206 must repeat an `ETag`, but
    /// need not repeat `Last-Modified`. A server that has read `If-Range` then omits `Content-Type` too.
    private func isSameVersion(_ headers: [HeaderField]) -> Bool {
        guard let validator else { return false }
        guard let value = CacheRules.value(validator.name, headers) else {
            return validator.name != "etag" && CacheRules.value("content-type", headers) == nil
        }
        return value == validator.value
    }

    /// Accepts a Content-Range that begins at `position`, and contradicts nothing that is known of the size.
    private mutating func takeRange(_ range: String) -> Bool {
        let prefix = "bytes \(position)-"
        let parts = range.dropFirst(prefix.count).split(separator: "/", omittingEmptySubsequences: false)
        guard range.hasPrefix(prefix), parts.count == 2, let last = Int(parts[0]), last >= position,
            parts[1] == "*" || Int(parts[1]) != nil, case let stated = Int(parts[1]) ?? total,
            stated == total ?? stated, last < stated ?? .max
        else { return false }
        // An error message may have made the bytes so far longer than the file.
        if let stated, stated < size { pending.removeLast(size - stated) }
        total = stated
        rangeEnd = last + 1
        return true
    }

    private static func isUnencoded(_ headers: [HeaderField]) -> Bool {
        (CacheRules.value("content-encoding", headers)?.lowercased() ?? "identity") == "identity"
    }
}
