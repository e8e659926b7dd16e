import Glibc
import MocraConfiguration

/// The command line that starts a confined Chromium.
///
/// util-linux drops root and creates the namespace. `posix_spawn` can do neither, and `fork` would copy the
/// page tables of a large process.
struct BrowserCommand: Sendable {
    /// Debian's wrappers in /usr/bin come last, because they add flags and a process.
    private static let candidates: [String] = [
        "/usr/lib/chromium/chromium-headless-shell", "/usr/lib64/chromium-browser/headless_shell",
        "/usr/lib/chromium/chromium", "/usr/lib64/chromium-browser/chromium-browser",
        "/usr/bin/google-chrome", "/usr/bin/chromium",
    ]

    /// Interception misses WebSockets, speculative loads and WebRTC. The resolver rule stops their TCP
    /// connections, also to IP literals. The headless shell and full Chromium each have a flag for UDP.
    private static let guardFlags: [String] = [
        "--host-resolver-rules=MAP * ~NOTFOUND", "--no-proxy-server",
        "--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
        "--webrtc-ip-handling-policy=disable_non_proxied_udp",
    ]

    private static let flags: [String] = [
        "--headless", "--remote-debugging-pipe", "--no-startup-window", "--no-first-run", "--log-level=2",
        "--window-size=1280,800", "--hide-scrollbars", "--mute-audio", "--block-new-web-contents",
        "--deny-permission-prompts", "--disable-gpu", "--disable-dev-shm-usage", "--disable-extensions",
        "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic",
        "--disable-breakpad", "--disable-background-timer-throttling", "--disable-renderer-backgrounding",
        "--password-store=basic",
        "--disable-features=BackForwardCache,HttpsUpgrades,MediaRouter,OptimizationHints,Translate,"
            + "WebRtcHideLocalIpsWithMdns",
    ]

    /// Full Chromium needs a profile directory. A shell removes it, since mocra may be killed.
    private static let profileScript: String = """
        dir=$(mktemp -d --tmpdir mocra-browser.XXXXXX) || exit
        trap 'kill -KILL $!; wait; sleep 0.2; rm -rf "$dir"; trap - EXIT; exit' TERM EXIT
        HOME=$dir TMPDIR=$dir "$@" --user-data-dir="$dir" &
        wait $!
        """

    /// The browser's whole environment. It inherits nothing, because mocra's own may hold secrets.
    static let environment: [String] = [
        "PATH=/usr/bin:/bin", "HOME=/nonexistent", "LANG=C.UTF-8", "DBUS_SYSTEM_BUS_ADDRESS=disabled:",
        "DBUS_SESSION_BUS_ADDRESS=disabled:",
    ]

    private static let namespacesOn: String =
        "allow user namespaces: in a container with deploy/seccomp-browser.json, under systemd with the"
        + " drop-in deploy/mocra-browser.conf, otherwise with sysctl (see docs/guides/browser.md)"
    private static let sandboxOff: String =
        "set downloaders.browser.sandbox = false (MOCRA_DOWNLOADERS__BROWSER__SANDBOX=false)"

    let arguments: [String]
    /// The signal that ends the first process and lets it clean up.
    let stopSignal: Int32
    /// The protections that are missing.
    let warnings: [CrawlWarning]
    private let usesSandbox: Bool
    private let lacksNamespaces: Bool

    /// Blocks while it tries to create a namespace.
    init(_ settings: BrowserSettings) throws(RenderFailure) {
        let executable = try Self.executable(settings)
        let needsProfile = !executable.split(separator: "/").suffix(1).joined().contains("headless")
        stopSignal = needsProfile ? SIGTERM : SIGKILL
        var prefix: [String] = ["/usr/bin/setpriv", needsProfile ? "--pdeathsig=TERM" : "--pdeathsig=KILL"]
        if geteuid() == 0 {
            let nobody = prefix + ["--reuid=65534", "--regid=65534", "--clear-groups"]
            if ChildProcess.succeeds(nobody + ["/bin/true"]) {
                prefix = nobody
            } else if settings.usesSandbox {
                throw RenderFailure(
                    .unavailable,
                    "Chromium's sandbox does not run as root, and root cannot become the user nobody here:"
                        + " run mocra as another user, or \(Self.sandboxOff)")
            }
        }
        let namespace: [String] = ["/usr/bin/unshare", "--user", "--map-current-user", "--net"]
        var warnings: [CrawlWarning] = []
        lacksNamespaces = !ChildProcess.succeeds(prefix + namespace + ["/bin/true"])
        usesSandbox = settings.usesSandbox
        if settings.usesNetworkNamespace, !lacksNamespaces {
            prefix += namespace
        } else {
            warnings.append(Self.noNamespace(isChosen: !settings.usesNetworkNamespace))
        }
        if needsProfile { prefix += ["/bin/sh", "-c", Self.profileScript, "sh"] }
        if !settings.usesSandbox { warnings.append(Self.noSandbox) }
        prefix.append(executable)
        arguments = prefix + Self.guardFlags + Self.flags + (settings.usesSandbox ? [] : ["--no-sandbox"])
        self.warnings = warnings
    }

    /// The error for a browser that did not start, with its likely remedy.
    func failure(_ reason: String) -> RenderFailure {
        let isSandbox = usesSandbox && reason.contains("sandbox")
        var message = isSandbox ? "Chromium's sandbox is unavailable" : "Chromium did not start: \(reason)"
        if isSandbox || lacksNamespaces { message += "; \(Self.namespacesOn)" }
        if isSandbox { message += "; or, for sites that you trust, \(Self.sandboxOff)" }
        return RenderFailure(.unavailable, message)
    }

    static func executable(_ settings: BrowserSettings) throws(RenderFailure) -> String {
        func isExecutable(_ path: String) -> Bool { unsafe access(path, X_OK) == 0 }
        guard isExecutable("/usr/bin/setpriv") else {
            throw RenderFailure(.unavailable, "rendering needs setpriv: install the package util-linux")
        }
        if let path = (settings.executable.map { [$0] } ?? candidates).first(where: isExecutable) {
            return path
        }
        throw RenderFailure(
            .unavailable,
            "\(settings.executable ?? "Chromium") was not found: install the package chromium-headless-shell,"
                + " or set downloaders.browser.executable")
    }

    private static func noNamespace(isChosen: Bool) -> CrawlWarning {
        CrawlWarning(
            "browser_protection", subject: "network namespace",
            cause: "only Chromium's own settings keep the browser off the network",
            remedy: isChosen
                ? "remove downloaders.browser.network_namespace" : namespacesOn)
    }

    private static let noSandbox = CrawlWarning(
        "browser_protection", subject: "sandbox",
        cause: "pages run without Chromium's sandbox",
        remedy: "remove downloaders.browser.sandbox")
}
