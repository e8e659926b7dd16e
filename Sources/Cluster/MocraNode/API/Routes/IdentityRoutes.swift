import HTTPTypes
import MocraEngine
import MocraFastPath

/// The key directory with which sites verify the node's signatures.
struct IdentityRoutes: RouteGroup {
    let node: NodeContext

    var routes: [APIRoute] {
        [
            APIRoute(
                method: .get, pattern: BotIdentity.directoryPath, access: .everybody, scope: .shared,
                text: "Get the public keys of the node's Web Bot Auth identity, signed.",
                others: [(404, "The node has no identity."), (503, "The identity file is unusable.")],
                type: BotIdentity.directoryType, handle: { _ in try directory() })
        ]
    }

    /// Returns the key directory. Its signature covers the identity's own authority, never the request's, so
    /// that no caller can get a proof for another host.
    private func directory() throws(APIError) -> APIResponse {
        let signer: RequestSigner?
        do throws(IdentityError) {
            signer = try RequestSigner.open(manager.setup.configuration.identity)
        } catch {
            // The caller needs no key, and must not learn the path.
            throw APIError(
                503, "unavailable", "the identity file is unusable", hint: "run mocra config check")
        }
        guard let identity = signer?.identity else {
            throw APIError(404, "no_identity", "the node has no identity", hint: "set identity.file")
        }
        let now = WallClockInstant.now().milliseconds / 1_000
        var answer = APIResponse(
            type: BotIdentity.directoryType, content: .bytes(identity.directory(at: now)))
        answer.headers[.cacheControl] = "max-age=3600"
        for field in identity.directoryHeaders(at: now) {
            if let name = HTTPField.Name(field.name) { answer.headers[name] = field.value }
        }
        return answer
    }
}
