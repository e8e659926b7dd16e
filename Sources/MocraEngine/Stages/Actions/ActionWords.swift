import MocraFastPath

/// The vocabulary of links that act. All words are in lower case, without separators.
enum ActionWords {
    /// Verbs that rarely name a kind of page.
    static let certainVerbs: Set<String> = [
        "delete", "del", "remove", "destroy", "trash", "untrash", "purge", "erase", "retire", "discard",
        "upvote", "downvote", "unvote", "voteup", "votedown", "unlike", "dislike", "unfollow", "unsubscribe",
        "unwatch", "unlock", "ban", "unban", "unblock", "approve", "unapprove", "reject", "decline",
        "publish", "unpublish", "unarchive", "restore", "undelete", "revert", "rollback", "cancel", "reopen",
        "enable", "disable", "activate", "deactivate", "toggle", "unspam", "unhide", "unpin", "unstar",
        "unflag", "unfavorite", "markread", "markasread", "markallread", "revoke", "unmute", "duplicate",
        "uninstall", "suspend", "impersonate", "resend", "addtocart", "addtobasket", "addtowishlist",
        "löschen", "loeschen", "entfernen", "supprimer", "eliminar", "borrar", "excluir", "elimina",
        "verwijderen", "удалить", "削除", "删除",
    ]
    /// Verbs that are also nouns, as in `/block/12`.
    static let ambiguousVerbs: Set<String> = [
        "vote", "like", "follow", "subscribe", "lock", "block", "accept", "close", "resolve", "flag", "spam",
        "hide", "pin", "sticky", "star", "favorite", "favourite", "bookmark", "mark", "reset", "clear",
        "join", "leave", "mute", "clone", "move", "merge", "patrol", "restart", "empty",
    ]
    /// Verbs that act only as the value of an action parameter. An editor often takes a lock.
    static let parameterVerbs: Set<String> = ["edit", "save", "update", "add", "watch", "install", "send"]
    /// What may follow a verb without a separator, as in `editcomment`.
    static let objects: Set<String> = [
        "all", "post", "comment", "item", "user", "entry", "file", "page", "thread", "topic", "message",
        "read", "patrolled", "cart",
    ]

    static let logouts: Set<String> = [
        "logout", "logoff", "signout", "signoff", "logmeout", "userlogout", "dologout", "abmelden",
        "ausloggen", "deconnexion", "déconnexion", "sedéconnecter", "cerrarsesion", "cerrarsesión",
        "sair", "salir", "uitloggen", "wyloguj", "выйти", "ログアウト", "退出登录", "登出", "로그아웃",
    ]

    /// Parameters whose value says what to do. So does any whose name ends in `action`.
    static let actionParameters: Set<String> = [
        "act", "a", "sa", "do", "op", "operation", "cmd", "command", "mode", "task", "method", "func",
        "route", "r",
    ]
    static let searchParameters: Set<String> = ["q", "s", "query", "search", "keyword", "keywords", "term"]
    /// Parameters that choose a view of a page.
    static let viewParameters: Set<String> = [
        "page", "paged", "pg", "offset", "start", "limit", "perpage", "sort", "order", "orderby", "dir",
        "lang", "v", "version", "tab",
    ]

    /// A parameter whose name has one of these protects against cross-site request forgery.
    static let csrfParts: [String] = [
        "csrf", "xsrf", "nonce", "authenticitytoken", "formtoken", "requesttoken", "verificationtoken",
        "securitytoken", "atltoken",
    ]
    static let csrfNames: Set<String> = [
        "sesskey", "sectok", "formhash", "formkey", "mypostkey", "logoutkey", "logouthash", "sesc", "crumb",
    ]
    /// What a visitor chooses once for a whole site.
    static let choices: Set<String> = ["lang", "language", "locale", "currency"]
    /// Parameters that an application may store as its member's preference.
    static let displayParameters: Set<String> = ["style", "theme", "skin", "whitespace"]

    static let downloadWords: Set<String> = [
        "download", "downloads", "attachment", "attachments", "export", "file", "files", "media", "expires",
        "expiry", "exp", "signature", "sig", "dl",
    ]
    static let scriptExtensions: Set<String> = [
        "", "php", "asp", "aspx", "ashx", "jsp", "jspa", "do", "action", "cgi", "pl", "py", "cfm", "html",
        "htm",
    ]
    /// Folders in which pages at any depth are named after their subject.
    static let manualFolders: Set<String> = [
        "howto", "faq", "reference", "guide", "guides", "tutorial", "tutorials", "glossary", "commands",
        "man",
        "sql", "docs", "doc", "documentation", "manual", "help",
    ]
    /// Folders whose own pages are named so, while deeper ones may act on those.
    static let subjectFolders: Set<String> = [
        "tag", "tags", "category", "topic", "topics", "questions", "wiki", "blog",
    ]
    /// Those of both kinds in which an application may be installed.
    static let applicationFolders: Set<String> = [
        "docs", "doc", "documentation", "manual", "help", "wiki", "blog",
    ]
    static let accountFolders: Set<String> = ["account", "accounts", "user", "users", "session", "sessions"]

    /// What a session has only one of, so that a verb needs no id, as in `/cart/clear`.
    static let ownFolders: Set<String> = ["account", "myaccount", "cart", "basket", "notifications"]

    private static let wordCharactersMax: Int = 80

    static func isVerb(_ word: String) -> Bool {
        certainVerbs.contains(word) || ambiguousVerbs.contains(word)
    }

    /// Whether a path segment is like `de`, `pt-br` or `index.php`, which come before a site's own paths.
    static func isLanguageOrScript(_ segment: String) -> Bool {
        segment.hasPrefix("index.")
            || segment.prefix(while: \.isLetter).count == 2 && segment.count <= 5
                && !["my", "me"].contains(segment)
    }

    /// A quick test of a URL's text for a certain verb or a cart, as a word of its own.
    static func mayHaveCertainVerb(_ text: Span<UInt8>) -> Bool {
        let hashes: Set<UInt32> = verbHashes
        let filter: [Bool] = verbFilter
        var hash: UInt32 = 0
        for index in 0...text.count {
            if index < text.count, ASCII.isLetter(text[index]) {
                hash = mix(hash, text[index])
            } else if hash != 0 {
                if filter[Int(hash >> 20)], hashes.contains(hash) { return true }
                hash = 0
            }
        }
        return false
    }

    private static let verbHashes: Set<UInt32> = Set(
        certainVerbs.union(["cart", "basket", "wishlist"]).map { $0.utf8.reduce(0, mix) })
    /// By the high bits of a hash. It spares most words the lookup.
    private static let verbFilter: [Bool] = verbHashes.reduce(into: Array(repeating: false, count: 1 << 12)) {
        $0[Int($1 >> 20)] = true
    }

    private static func mix(_ hash: UInt32, _ letter: UInt8) -> UInt32 {
        (hash ^ UInt32(letter | 0x20)) &* 0x9E37_79B1
    }

    /// Whether the value of an action parameter, such as `trash`, `deleteComment` or `cart/remove`, acts.
    static func isCommand(_ words: [String]) -> Bool {
        func acts(_ word: String) -> Bool { isVerb(word) || parameterVerbs.contains(word) }
        guard let first = words.first, let last = words.last else { return false }
        if acts(first) || isVerb(last) || isVerb(words.joined()) { return true }
        return first.indices.prefix(12).dropFirst(3).contains { split in
            let (verb, rest) = (String(first[..<split]), String(first[split...]))
            return acts(verb) && objects.contains(rest)
                || verb.count > 4 && rest.count > 4 && certainVerbs.contains(verb)
        }
    }

    /// The words of a name or a label, which end at anything but a letter and before an inner capital.
    static func words(of text: String) -> [String] { words(of: text[...]) }

    static func words(of text: Substring) -> [String] {
        guard text.utf8.span.isWithin(0...0x7F) else {
            return words(in: text.prefix(wordCharactersMax)) { character in
                character.isLetter
                    ? (character.lowercased(), character.isUppercase, character.isLowercase) : nil
            }
        }
        return words(in: text.utf8.prefix(wordCharactersMax)) { byte in
            ASCII.isLetter(byte) ? (String(Unicode.Scalar(byte | 0x20)), byte < 0x61, byte >= 0x61) : nil
        }
    }

    /// - Parameter letter: Nil for a character that is none.
    @inline(__always)
    private static func words<Text: Sequence>(
        in text: Text, letter: (Text.Element) -> (lowercased: String, isUpper: Bool, isLower: Bool)?
    ) -> [String] {
        var words: [String] = []
        var word: String = ""
        var wasLower: Bool = false
        for character in text {
            let found = letter(character)
            if found.map({ $0.isUpper && wasLower }) ?? true, !word.isEmpty {
                words.append(exchange(&word, with: ""))
            }
            if let found { word += found.lowercased }
            wasLower = found?.isLower == true
        }
        if !word.isEmpty { words.append(word) }
        return words
    }

    /// Whether a path segment or a value is a number, a UUID or a hash.
    static func isIdentifier(_ text: some StringProtocol) -> Bool {
        let isNumber: Bool = text.allSatisfy { $0.isASCII && $0.isNumber }
        return !text.isEmpty
            && (isNumber
                || text.count >= 7 && text.contains(where: \.isNumber)
                    && text.allSatisfy { $0.isHexDigit || $0 == "-" })
    }

    /// Whether a path segment is an id of another form, such as `12-a-title`, `ORD-1234` or `aB3dE9xZ`.
    /// Names such as `v2`, `ec2` and `3.12` are not.
    static func isRecordName(_ text: String) -> Bool {
        let number: Substring = text.prefix { $0.isASCII && $0.isNumber }
        if !number.isEmpty, text.dropFirst(number.count).first == "-" { return true }
        let digits: Int = text.count(where: \.isNumber)
        return text.count >= 6 && !text.contains(".")
            && (digits >= 3 || digits > 0 && text.dropFirst().contains(where: \.isUppercase))
    }
}
