package import MocraFastPath

/// Recognises login pages, and requests that log in.
package enum LoginForm {
    private static let loginNames: Set<String> = [
        "login", "logon", "signin", "signon", "sso", "authorize", "authenticate", "anmelden", "anmeldung",
        "connexion", "wplogin", "userlogin", "servicelogin", "special:userlogin",
    ]
    private static let logoutNames: Set<String> = ["logout", "logoff", "signout", "abmelden", "deconnexion"]
    private static let actionParameters: Set<Substring> = ["action", "act", "do", "mode", "route", "title"]
    private static let loginWords: [String] = [
        "log in", "login", "log on", "sign in", "sign-in", "anmelden", "anmeldung", "connexion",
        "iniciar sesión", "вход",
        "ログイン", "登录",
    ]
    /// A page with more text may just have a login box beside its content.
    private static let textBytesMax: Int = 400

    package static func isLoginURL(_ url: WebURL) -> Bool {
        url.path.hasSuffix("/session/new") || url.path.hasSuffix("/sessions/new")
            || ["login.", "sso.", "signin."].contains(where: url.host.hasPrefix) && url.path == "/"
            || !loginNames.isDisjoint(with: names(of: url))
    }

    package static func isLogoutURL(_ url: WebURL) -> Bool { !logoutNames.isDisjoint(with: names(of: url)) }

    /// The password field of a page whose purpose is to log in. Nil for any other page.
    package static func passwordField(of page: borrowing Response) -> HTMLNode? {
        guard page.isSuccess || page.status == 403, let field = onlyPasswordField(of: page) else {
            return nil
        }
        if isLoginURL(page.url) { return field }
        let document = page.document
        let concealed = #":is(dialog, [role=dialog], [hidden], [aria-hidden=true], .modal, [style*="none"])"#
        guard document.css("\(concealed) input[type=password i]").isEmpty else { return nil }
        if document.css("title, h1").texts.contains(where: isLoginHeading) { return field }
        let textBytes = document.css("body").texts.first?.utf8.count ?? 0
        return textBytes <= textBytesMax && !page.redirectChain.isEmpty ? field : nil
    }

    /// Whether a page asks for a user name and a password, perhaps beside other content.
    package static func hasLoginBox(_ page: borrowing Response) -> Bool {
        guard let field = onlyPasswordField(of: page),
            let form = page.document.css("form").first(where: field.isWithin)
        else { return false }
        return !form.css("input:is(:not([type]), [type=text i], [type=email i])").isEmpty
    }

    /// Whether a page does nothing but send the browser on to a login URL.
    package static func refreshesToLogin(_ page: borrowing Response) -> Bool {
        page.bodyBytes <= 2_048 && page.links().contains { $0.kind == .metaRefresh && isLoginURL($0.url) }
    }

    /// The page's password field, if it has exactly one. Forms that register or change a password have more.
    private static func onlyPasswordField(of page: borrowing Response) -> HTMLNode? {
        guard page.isHTML, hasPasswordType(page) else { return nil }
        let fields = page.document.css("input[type=password i]")
        return fields.count == 1 ? fields[0] : nil
    }

    /// "Log in", "Log in | Shop" or "Sign in to Shop", but not "Login and security".
    private static func isLoginHeading(_ heading: String) -> Bool {
        let text = heading.lowercased()
        return loginWords.contains { word in
            guard text.hasPrefix(word) else { return false }
            let rest = text.dropFirst(word.count).drop(while: \.isWhitespace)
            return rest.first?.isLetter != true
                || ["to ", "required", "with "].contains(where: rest.hasPrefix)
        }
    }

    /// Whether a form or JSON body has a value for a password.
    ///
    /// - Parameter known: The names of password fields that login pages have shown.
    package static func hasPassword(_ request: Request, known: Set<String> = []) -> Bool {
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

    package static func isPasswordName(_ name: String) -> Bool {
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

    /// Whether the body contains "password". This saves parsing most pages.
    private static func hasPasswordType(_ page: borrowing Response) -> Bool {
        page.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe bytes.bindMemory(to: UInt8.self).span.contains(ignoringCase: "password")
            }
        }
    }
}
