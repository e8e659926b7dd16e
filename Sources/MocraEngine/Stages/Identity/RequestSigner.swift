internal import Glibc
package import MocraFastPath
import Synchronization

/// Signs requests with an identity file's current key. The runs of a process share one, with its signatures.
///
/// Isolation: any thread.
package final class RequestSigner: Sendable {
    private struct Signed: Sendable {
        let headers: [HeaderField]
        let createdMs: Int64
    }

    private struct State {
        var text: String
        var identity: BotIdentity
        var checkedMs: Int64
        /// By authority.
        var signatures = LRUCache<String, Signed>(bytesMax: RequestSigner.cacheBytes)
        /// Whether the file was unusable when it was last read.
        var isStale = false
    }

    private static let label: String = "sig1"
    /// About 40,000 authorities.
    private static let cacheBytes: Int = 24 << 20
    private static let entryBytes: Int = 600
    private static let recheckMs: Int64 = 5_000
    private static let signers = Mutex<[RequestSigner]>([])

    private let file: IdentityFile
    private let form: SignatureAgentForm
    private let reuseMs: Int64
    private let state: Mutex<State>

    /// Reads the file, and returns the process's signer for it. Nil if no identity is configured.
    package static func open(_ configuration: IdentityConfiguration) throws(IdentityError) -> RequestSigner? {
        guard let path = configuration.file else { return nil }
        let (form, reuseMs) = (configuration.signatureAgent, Int64(configuration.reuseMs))
        let known = signers.withLock {
            $0.first { $0.file.path == path && $0.form == form && $0.reuseMs == reuseMs }
        }
        let signer =
            if let known { known } else { try RequestSigner(IdentityFile(path), form, reuseMs: reuseMs) }
        if known == nil { signers.withLock { $0 = $0.suffix(3) + [signer] } } else { try signer.reload() }
        guard signer.identity.signingKey(at: WallClockInstant.now().milliseconds / 1_000) != nil else {
            throw signer.file.error("none of its keys is valid now: run mocra identity rotate")
        }
        return signer
    }

    init(_ file: IdentityFile, _ form: SignatureAgentForm, reuseMs: Int64) throws(IdentityError) {
        let text = try file.text()
        let identity = try file.identity(in: text)
        self.file = file
        self.form = form
        self.reuseMs = reuseMs
        state = Mutex(State(text: text, identity: identity, checkedMs: WallClockInstant.now().milliseconds))
    }

    package var identity: BotIdentity { state.withLock { $0.identity } }

    /// Whether it signs with the keys that the file had before it became unusable.
    var isStale: Bool { state.withLock { $0.isStale } }

    /// Replaces the request's signature. False if no key is valid, which leaves the request unsigned.
    ///
    /// The authority is the URL's, whatever a `Host` header says. Otherwise whoever supplies headers could
    /// collect signatures for other sites.
    @discardableResult
    package func sign(_ request: inout FetchRequest, at now: WallClockInstant = .now()) -> Bool {
        Self.removeSignature(from: &request.headers)
        guard let headers = headers(for: request.url.authority, atMs: now.milliseconds) else { return false }
        if request.headers.isEmpty { request.headers = headers } else { request.headers += headers }
        return true
    }

    static func removeSignature(from headers: inout [HeaderField]) {
        func isOfSignature(_ field: HeaderField) -> Bool {
            let length = field.name.utf8.count
            return (length == 9 || length == 15)
                && ["signature", "signature-input", "signature-agent"].contains(field.name.lowercased())
        }
        if headers.contains(where: isOfSignature) { headers.removeAll(where: isOfSignature) }
    }

    private func headers(for authority: String, atMs nowMs: Int64) -> [HeaderField]? {
        let (known, isCheckDue) = state.withLock { state in
            let isCheckDue = abs(nowMs - state.checkedMs) >= Self.recheckMs
            if isCheckDue { state.checkedMs = nowMs }
            return (state.signatures.value(for: authority), isCheckDue)
        }
        if isCheckDue { reloadInBackground() }
        // After the clock is set back, a signature would seem to come from the future.
        if let known, (0..<reuseMs).contains(nowMs - known.createdMs) { return known.headers }
        let (identity, now) = (identity, nowMs / 1_000)
        guard let key = identity.signingKey(at: now) else { return nil }
        let (agent, field) = MessageSignature.component(
            agent: identity.agent.origin, member: form == .dictionary ? Self.label : nil)
        let signature = MessageSignature(
            label: Self.label, covering: [MessageSignature.component(authority: authority), agent],
            seconds: now...now + BotIdentity.signatureSeconds, nonce: Self.nonce(), key: key)
        let headers = [
            HeaderField("Signature-Agent", field), HeaderField("Signature-Input", signature.input),
            HeaderField("Signature", signature.signature),
        ]
        state.withLock { state in
            // The file may have changed meanwhile.
            guard reuseMs > 0, state.identity.signingKey(at: now) === key else { return }
            state.signatures.insert(
                Signed(headers: headers, createdMs: now * 1_000), for: authority,
                bytes: Self.entryBytes + authority.utf8.count)
        }
        return headers
    }

    private static func nonce() -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 64)
        unsafe arc4random_buf(&bytes, 64)
        return bytes
    }

    // MARK: Rotation

    private func reload() throws(IdentityError) {
        let text = try file.text()
        let identity = state.withLock { $0.text == text } ? nil : try file.identity(in: text)
        state.withLock { state in
            state.isStale = false
            if let identity { state = State(text: text, identity: identity, checkedMs: state.checkedMs) }
        }
    }

    /// Reloads the file on another thread, because the caller is an I/O loop, which must not wait for the
    /// disk.
    private func reloadInBackground() {
        Task.detached { [self] in
            do throws(IdentityError) {
                try await BlockingPool.disk.run { () throws(IdentityError) in try self.reload() }
            } catch {
                state.withLock { $0.isStale = true }
            }
        }
    }
}
