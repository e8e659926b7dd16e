import MocraFastPath

/// Recognises login pages, and requests that log in.
enum LoginForm {
    private static let loginNames: Set<String> = [
        "login", "logon", "signin", "signon", "sso", "authorize", "authenticate", "anmelden", "anmeldung",
        "connexion", "wplogin", "userlogin", "servicelogin", "special:userlogin",
    ]
    private static let logoutNames: Set<String> = ["logout", "logoff", "signout", "abmelden", "deconnexion"]
    private static let actionParameters: Set<Substring> = ["action", "act", "do", "mode", "route", "title"]
    private static let loginWords: [String] = [
        "log in", "login", "log on", "sign in", "sign-in", "anmeld", "connexion", "iniciar sesi", "вход",
        "ログイン", "登录",
    ]
    /// A page with more text may just have a login box beside its content.
    private static let textBytesMax: Int = 400

    static func isLoginURL(_ url: WebURL) -> Bool {
        url.path.hasSuffix("/session/new") || url.path.hasSuffix("/sessions/new")
            || ["login.", "sso.", "signin."].contains(where: url.host.hasPrefix) && url.path == "/"
            || !loginNames.isDisjoint(with: names(of: url))
    }

    static func isLogoutURL(_ url: WebURL) -> Bool { !logoutNames.isDisjoint(with: names(of: url)) }

    /// The password field of a page whose purpose is to log in. Nil for any other page.
    static func passwordField(of page: borrowing Response) -> HTMLNode? {
        guard page.isSuccess, page.isHTML, hasPasswordType(page) else { return nil }
        let fields = page.document.css("input[type=password i]")
        // Forms that register or change a password ask twice.
        guard fields.count == 1 else { return nil }
        if isLoginURL(page.url) { return fields[0] }
        let headings = page.document.css("title, h1").texts.map { $0.lowercased() }
        // A heading of an article may mention logins.
        let isTitled = headings.contains { heading in
            loginWords.contains { heading.hasPrefix($0) } && heading.count <= 60
        }
        if isTitled { return fields[0] }
        let textBytes = page.document.css("body").texts.first?.utf8.count ?? 0
        return textBytes <= textBytesMax && !page.redirectChain.isEmpty ? fields[0] : nil
    }

    /// Whether a form or JSON body has a value for a password.
    ///
    /// - Parameter known: The names of password fields that login pages have shown.
    static func hasPassword(_ request: Request, known: Set<String> = []) -> Bool {
        if request.has(.login) { return true }
        guard !request.isSafe, request.body.count <= 1 << 20 else { return false }
        let body = String(decoding: request.body, as: UTF8.self)
        let names: [String]
        if body.hasPrefix("{") {
            names = (try? JSONDocument(body))?.root.names ?? []
        } else {
            let pairs = body.split(separator: "&").map { $0.split(separator: "=", maxSplits: 1) }
            names = pairs.filter { $0.count == 2 }.map { $0[0].formDecoded }
        }
        return names.contains { known.contains($0) || isPasswordName($0) }
    }

    static func isPasswordName(_ name: String) -> Bool {
        let word = name.lowercased().split { !$0.isLetter }.last ?? ""
        return word == "pass" || word == "pw"
            || ["password", "passwd", "pwd", "passwort", "passphrase"].contains(where: word.hasSuffix)
    }

    /// The last path segment and the values of action parameters, without extensions and separators.
    private static func names(of url: WebURL) -> [String] {
        let values = url.queryParameters.filter { actionParameters.contains($0.name) }.map(
            \.value.formDecoded)
        return ([String(url.path)] + values).compactMap { text in
            text.split(separator: "/").last?.prefix { $0 != "." && $0 != ";" }.lowercased()
                .filter { $0 != "-" && $0 != "_" }
        }
    }

    /// A quick test that spares most pages their tree.
    private static func hasPasswordType(_ page: borrowing Response) -> Bool {
        page.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe bytes.bindMemory(to: UInt8.self).span.contains(ignoringCase: "password")
            }
        }
    }
}
