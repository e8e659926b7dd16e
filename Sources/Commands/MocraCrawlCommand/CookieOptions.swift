// The cookie options. The engine validates the cookies themselves.
import ArgumentParser
internal import Foundation
internal import MocraEngine
internal import MocraFastPath

struct CookieOptions: ParsableArguments {
    @Flag(
        help: """
            Store cookies and send them back, as a browser does. A crawl keeps them with its state.
            """)
    var cookies = false
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Initial cookie for the seed URLs' hosts, as 'name=value'. Repeatable."
                + " Implies --cookies.",
            valueName: "cookie"))
    var cookie: [String] = []
    @Option(
        help: ArgumentHelp(
            "Load cookies from a file: a cookies.txt or JSON export from curl, wget or a browser extension."
                + " Repeatable. Implies --cookies.",
            valueName: "file"))
    var cookieFile: [String] = []

    /// The settings to store with the crawl; nil without any cookie option.
    func plan(isQuiet: Bool) throws -> CookiePlan? {
        guard cookies || !cookie.isEmpty || !cookieFile.isEmpty else { return nil }
        var plan = CookiePlan(pairs: cookie)
        for path in cookieFile {
            let found = try Self.read(path)
            let now = WallClockInstant.now()
            let over = found.count { $0.expiresAt.map { $0 <= now } ?? false }
            if over > 0, !isQuiet || over == found.count {
                Terminal.printError(
                    "mocra: \(path): \(over) of \(found.count) cookies have expired and were skipped")
            }
            // Stores the contents, because the file may be gone when the crawl resumes.
            plan.saved.append(CookieFile.text(of: found))
        }
        return plan
    }

    private static let problemsShownMax = 10

    /// Warns even with --quiet, because the crawl would otherwise run logged out unnoticed.
    private static func read(_ path: String) throws -> [Cookie] {
        let file: CookieImport
        do throws(TextFileError) {
            file = CookieImport(try TextFile(path: path))
        } catch {
            throw ExitError(ExitError.wrongUse, "--cookie-file \(error)")
        }
        if file.cookies.isEmpty {
            if let first = file.problems.first {
                throw ExitError(ExitError.wrongUse, "--cookie-file \(path), \(first)")
            }
            Terminal.printError("mocra: \(path) contains no cookies; export it again while logged in")
        }
        for problem in file.problems.prefix(problemsShownMax) {
            Terminal.printError("mocra: \(path), \(problem); skipped")
        }
        if file.problems.count > problemsShownMax {
            Terminal.printError("mocra: \(path): skipped \(file.problems.count) invalid cookies in total")
        }
        return file.cookies
    }
}

/// A crawl's initial cookies. Having a plan, even an empty one, turns on the cookie jar.
struct CookiePlan: Codable, Equatable {
    /// Each is `name=value`, or several joined by `;` as in a Cookie header.
    var pairs: [String] = []
    /// Imported cookies, in the cookies.txt format.
    var saved: [String] = []

    /// The initial cookies for these seeds. Each pair goes to every seed host, and is Secure if all of that
    /// host's seeds use HTTPS.
    func cookies(_ starts: [WebURL]) throws -> [Cookie] {
        var isSecure: [Substring: Bool] = [:]
        for start in starts { isSecure[start.host] = isSecure[start.host] ?? true && start.isSecure }
        var cookies: [Cookie] = []
        for text in pairs {
            for pair in text.split(separator: ";") {
                let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                guard parts.count == 2 else {
                    // The message omits the argument, which may be a secret.
                    throw ExitError(ExitError.wrongUse, "--cookie: missing =; use 'name=value'")
                }
                let (name, value) = (Self.trimmed(parts[0]), Self.trimmed(parts[1]))
                for (host, isSecure) in isSecure.sorted(by: { $0.key < $1.key }) {
                    var cookie = Cookie(name, value, domain: String(host), isSecure: isSecure)
                    cookie.followsSeed = true
                    cookies.append(cookie)
                }
            }
        }
        do throws(CookieFileError) {
            for text in saved { cookies += try CookieFile.cookies(in: text) }
        } catch {
            throw ExitError(ExitError.disk, "the crawl's stored cookies are corrupt: \(error)")
        }
        return cookies
    }

    private static func trimmed(_ text: Substring) -> String {
        text.trimmingCharacters(in: .whitespaces)
    }
}
