package import MocraFastPath
import Synchronization

/// Whether a run acts for its user on a site: with a login, supplied cookies, a private header or a client
/// certificate. A module that logs in by its own code is recognized by its requests.
///
/// Isolation: any thread.
package final class RunCredentials: Sendable {
    private let modules: [CompiledModule]
    private let headers: HeaderScope
    private let marks: RunMarks
    /// By module.
    private let used: Mutex<[Bool]>

    init(_ plan: RunPlan, _ headers: HeaderScope, _ marks: RunMarks) {
        (modules, self.headers, self.marks) = (plan.modules, headers, marks)
        let hasCertificate: Bool = plan.configuration.download.fetch.clientCert != nil
        used = Mutex(
            plan.modules.map { module in
                hasCertificate || module.login != nil || !module.cookies.isEmpty
                    || module.declaresSecrets
                    || module.headers.contains { $0.maySecret && !headers.isPublic($0) }
                    || marks.contains(Self.mark(module))
            })
    }

    package var areUsed: Bool { used.withLock { $0.contains(true) } }

    package func areUsed(by module: Int) -> Bool { used.withLock { $0[module] } }

    /// Whether a module's code or middleware can send credentials that it has not declared.
    package func mayAppear(in module: Int) -> Bool {
        !areUsed(by: module) && (!modules[module].listsPages || modules[module].middleware != nil)
    }

    /// Looks for credentials in a page's request, as it is about to be sent.
    package func observe(_ sent: borrowing FetchRequest, of page: PendingRequest) {
        guard !page.request.isPlain || !sent.headers.isEmpty, mayAppear(in: page.moduleIndex) else { return }
        let (request, module) = (page.request, modules[page.moduleIndex])
        // The jar's cookies may be those of a guest.
        guard
            sent.headers.contains(where: { $0.maySecret && !$0.isCookie && !headers.isPublic($0) })
                || request.headers.contains(where: \.isCookie) || request.hasSecretBody
                || request.render?.actions.contains(where: \.hasSecret) == true
                || module.external?.cookies(of: request).isEmpty == false
        else { return }
        used.withLock { $0[page.moduleIndex] = true }
        marks.insert(Self.mark(module))
    }

    private static func mark(_ module: CompiledModule) -> String { "credentials \(module.name)" }
}

extension Request {
    /// Whether its body has a password, or a secret of a declared module.
    package var hasSecretBody: Bool {
        !isSafe && (notes[Redirects.boundBody] != nil || LoginForm.hasPassword(self))
    }
}
