import MocraFastPath

/// A link's URL as words, and what they say about a request for it.
struct LinkTarget {
    struct Parameter {
        /// The words of its name, and those joined.
        let words: [String]
        let name: String
        let value: String

        var isCSRFToken: Bool {
            ActionWords.csrfNames.contains(name) || ActionWords.csrfParts.contains { name.contains($0) }
        }

        var isToken: Bool { isCSRFToken || name == "token" && !value.allSatisfy(\.isNumber) }
        /// Whether it could be a token under any name. A number, a short name and a URL could not.
        var hasRandomValue: Bool {
            let bytes: String.UTF8View = value.utf8
            let isText: Bool = value.hasPrefix("/") || bytes.contains { " :".utf8.contains($0) }
            return bytes.count >= 8 && bytes.contains(where: ASCII.isDigit)
                && bytes.contains(where: ASCII.isLetter)
                && (bytes.allSatisfy { ASCII.isDigit($0) || ASCII.isLetter($0) }
                    || bytes.count >= 32 && !isText)
        }
        var mayBeProof: Bool { ["hash", "auth", "key"].contains(name) }
        var namesAction: Bool { name.hasSuffix("action") || ActionWords.actionParameters.contains(name) }
    }

    /// Decoded. A route after `#` continues the path.
    let segments: [String]
    let parameters: [Parameter]
    /// The words of the last segment, without its extension.
    let name: [String]
    /// Whether the path ends like a file that no program serves.
    let isFile: Bool
    private let hasExtension: Bool

    init(_ url: WebURL) {
        let route: [Substring] = (url.route ?? "").split(separator: "?", maxSplits: 1)
        let path: Substring = url.path + "/" + (route.first ?? "").drop { $0 == "#" || $0 == "!" }
        segments = path.split(separator: "/").map { PercentEncoding.decoded($0.prefix { $0 != ";" }) }
        let queries: [Substring] = [url.query ?? ""] + route.dropFirst()
        parameters = queries.flatMap { $0.split { $0 == "&" || $0 == ";" } }.map { pair in
            let key: Substring = pair.prefix { $0 != "=" }
            let words: [String] = ActionWords.words(of: key.formDecoded)
            return Parameter(
                words: words, name: words.joined(), value: pair[key.endIndex...].dropFirst().formDecoded)
        }
        let last: String = segments.last ?? ""
        let dot: String.Index = last.lastIndex(of: ".") ?? last.endIndex
        name = ActionWords.words(of: last[..<dot])
        hasExtension = dot != last.endIndex
        let ending: String = last[dot...].dropFirst().lowercased()
        isFile =
            ending.count <= 5 && ending.contains(where: \.isLetter)
            && !ActionWords.scriptExtensions.contains(ending) && !ActionWords.logouts.contains(ending)
    }

    /// Whether only a link's markup or a text such as "Log out" could show that it acts.
    var isInert: Bool {
        !mayActUnlabelled && lastVerb == nil && !hasCertainVerb && !parameters.contains(where: \.namesAction)
            && !parameters.contains { $0.hasRandomValue || ActionWords.displayParameters.contains($0.name) }
    }

    /// Whether it seems to act without any help from a link's text.
    var mayActUnlabelled: Bool {
        hasLogoutParameter || hasLogoutPath || namesAction || verbBeforeIdentifier != nil || storesChoice
            || appliesVerbToObject(isButton: true, isLoose: false) || parameters.contains(where: \.isToken)
    }

    // MARK: Logging out

    var hasLogoutParameter: Bool {
        parameters.contains { parameter in
            if ActionWords.logouts.contains(parameter.name) {
                return !["0", "false", "no"].contains(parameter.value)
            }
            let isSpecialPage: Bool = parameter.name == "title" && parameter.value.contains(":")
            return (parameter.namesAction || isSpecialPage)
                && Self.endsInLogout(ActionWords.words(of: parameter.value))
        }
    }

    var hasLogoutPath: Bool {
        guard !isFile, let last = segments.last else { return false }
        if last.contains(":") || last.contains(".") && !last.contains("-"),
            Self.endsInLogout(ActionWords.words(of: last))
        {
            return true
        }
        // A token may follow, as in `/logout/5f3a9c1e`.
        let folder: String? = ActionWords.isIdentifier(last) || last == "all" ? segments.dropLast().last : nil
        return ActionWords.logouts.contains(
            folder.map { ActionWords.words(of: $0).joined() } ?? name.joined())
    }

    /// Whether it is a page about its name, such as `/docs/api/logout`.
    ///
    /// - Parameter isLabelled: Whether the link's text says to log out.
    func isAboutItsName(isLabelled: Bool) -> Bool {
        let folders: [String] = segments.dropLast().map { ActionWords.words(of: $0).joined() }
        guard let parent = folders.last, !ActionWords.accountFolders.contains(parent),
            segments.last?.contains(":") != true
        else { return false }
        let named: [String] = folders.filter {
            ActionWords.manualFolders.contains($0) || ActionWords.subjectFolders.contains($0)
        }
        if !named.allSatisfy(ActionWords.applicationFolders.contains) { return true }
        return !named.isEmpty
            && (folders.count > 1 || !isLabelled || segments.last?.first?.isUppercase == true)
    }

    private static func endsInLogout(_ words: [String]) -> Bool {
        (1...2).contains { ActionWords.logouts.contains(words.suffix($0).joined()) }
    }

    // MARK: Verbs

    /// Whether it has a verb that acts, whatever its link looks like.
    var namesAction: Bool { hasActionParameter || hasVerbAfterIdentifier || changesOwnData || startsDraft }

    /// As `namesAction`, with a verb that leaves no doubt, as in `?add-to-cart=12`.
    var namesCertainAction: Bool {
        changesOwnData || hasVerbAfterIdentifier && hasCertainVerb
            || hasActionParameter
                && parameters.contains { parameter in
                    Self.hasCertainVerb(
                        parameter.namesAction ? ActionWords.words(of: parameter.value) : parameter.words)
                }
    }

    var hasCertainVerb: Bool {
        segments.contains { Self.hasCertainVerb(ActionWords.words(of: $0)) } || verbParameter != nil
    }

    /// Whether it has a certain verb and something to apply that to, as `/posts/a-title/delete` and
    /// `/delete.php?file=a.txt` have. A manual's `/sql/delete` has not.
    ///
    /// - Parameters:
    ///   - isButton: Whether its link is styled as one, which outweighs the look of a manual.
    ///   - isLoose: Whether the verb may be any word of a segment, as in `/delete-post/12`.
    func appliesVerbToObject(isButton: Bool, isLoose: Bool) -> Bool {
        let verbParameter: Int? = verbParameter
        let hasObjectParameter: Bool = parameters.indices.contains {
            $0 != verbParameter && !parameters[$0].value.isEmpty
                && !ActionWords.viewParameters.contains(parameters[$0].name)
        }
        if let verbParameter {
            let parameter: Parameter = parameters[verbParameter]
            let isInName: Bool = Self.hasCertainVerb(parameter.words) && !parameter.value.isEmpty
            if isLoose, isInName || hasObjectParameter { return true }
        }
        let place: Int? = segments.indices.last {
            verb(at: $0).map(ActionWords.certainVerbs.contains) == true
                || isLoose && !isFile && Self.hasCertainVerb(ActionWords.words(of: segments[$0]))
        }
        guard let place else { return false }
        let isStatic: Bool = segments.last?.contains(".htm") == true
        if hasObjectParameter, hasExtension, !isStatic { return true }
        let folders: ArraySlice<String> = segments[..<place].drop(while: ActionWords.isLanguageOrScript)
        if !isButton, isStatic || folders.contains(where: ActionWords.manualFolders.contains) { return false }
        if hasObjectParameter || place < segments.count - 1 && segments[place + 1] != "page" { return true }
        guard let object = folders.last, !ActionWords.subjectFolders.contains(object),
            !ActionWords.manualFolders.contains(object), !Self.isVersionOrDate(object)
        else { return false }
        return folders.count > 1 || isButton
    }

    /// Whether it is like `/addresses/home/delete` under the label "Delete address": a collection, one of its
    /// records, and a certain verb.
    func isRecordAction(labelled words: [String]) -> Bool {
        words.count == 2 && segments.count >= 3 && lastVerb == words[0]
            && ActionWords.certainVerbs.contains(words[0]) && segments[segments.count - 3].hasPrefix(words[1])
            && !isAboutItsName(isLabelled: false)
    }

    /// The index of a parameter such as `page=delete_user`. A search and the folder "trash" have none.
    private var verbParameter: Int? {
        parameters.firstIndex {
            !ActionWords.searchParameters.contains($0.name) && $0.value.lowercased() != "trash"
                && (Self.hasCertainVerb($0.words) || Self.hasCertainVerb(ActionWords.words(of: $0.value)))
        }
    }

    /// More than a few words are a title.
    private static func hasCertainVerb(_ words: [String]) -> Bool {
        words.count <= 3
            && (words.contains(where: ActionWords.certainVerbs.contains)
                || ActionWords.certainVerbs.contains(words.joined()))
    }

    /// As `v2`, `3.12` and the month in `/2021/05/delete`. `hasVerbAfterIdentifier` knows a record's number.
    private static func isVersionOrDate(_ segment: String) -> Bool {
        segment.dropFirst(segment.hasPrefix("v") ? 1 : 0).allSatisfy { $0.isNumber || $0 == "." }
    }

    /// The path of `/users/ann/ban` without `ann`.
    var row: [String]? {
        guard segments.count >= 3, let lastVerb else { return nil }
        return segments.dropLast(2) + [lastVerb]
    }

    /// The folder of `/products/12/lock`, whose last word may be a verb or the name of that record.
    var folderOfPossibleName: [String]? {
        guard segments.count >= 3, parameters.isEmpty, ActionWords.isIdentifier(segments[segments.count - 2]),
            lastVerb.map(ActionWords.ambiguousVerbs.contains) == true
        else { return nil }
        return segments.dropLast(2)
    }

    /// As in `?action=trash`, `?delete_id=3` or `?id=3&delete`.
    private var hasActionParameter: Bool {
        parameters.contains { parameter in
            if parameter.namesAction { return ActionWords.isCommand(ActionWords.words(of: parameter.value)) }
            if ["0", "false", "no"].contains(parameter.value) { return false }
            if parameter.value.isEmpty {
                return hasIdentifierParameter && ActionWords.certainVerbs.contains(parameter.name)
            }
            return ActionWords.certainVerbs.contains(parameter.name)
                || ["vote", "like", "lock"].contains(parameter.name)
                || parameter.words.count == 2 && ["delete", "del", "remove"].contains(parameter.words[0])
                    && (parameter.words[1] == "id" || ActionWords.objects.contains(parameter.words[1]))
        }
    }

    /// As in `/posts/12/delete`, but not after a date, or after the version in `/docs/16/delete.html`.
    private var hasVerbAfterIdentifier: Bool {
        if segments.last?.contains(".htm") == true, isInManual { return false }
        return segments.indices.dropFirst().contains { index in
            let previous: String = segments[index - 1]
            let isIdentifier: Bool = ActionWords.isIdentifier(previous)
            // A manual may number its chapters.
            guard isIdentifier || ActionWords.isRecordName(previous) && !isInManual,
                let verb = verb(at: index),
                isIdentifier || ActionWords.certainVerbs.contains(verb)
            else { return false }
            // Nobody marks a user, but a user may be called so.
            if verb == "mark", index > 1, ActionWords.accountFolders.contains(segments[index - 2]) {
                return false
            }
            return !segments[..<index].suffix(3).indices.dropLast().contains {
                segments[$0].count == 4 && (1990...2099).contains(Int(segments[$0]) ?? 0)
                    && segments[$0 + 1].count == 2 && (1...12).contains(Int(segments[$0 + 1]) ?? 0)
            }
        }
    }

    /// The verb of `/delete/12` or `/delete.php?id=12`.
    var verbBeforeIdentifier: String? {
        if hasIdentifierParameter, let lastVerb { return lastVerb }
        return segments.indices.dropLast().lazy.filter { ActionWords.isIdentifier(segments[$0 + 1]) }
            .compactMap(verb).first
    }

    /// As in `/account/delete` or `/cart/add/12`.
    private var changesOwnData: Bool {
        guard let first = segments.dropLast().prefix(2).firstIndex(where: ActionWords.ownFolders.contains),
            // Only a language may come before it.
            first == 0 || segments[0].prefix(while: \.isLetter).count == 2
        else { return false }
        let action: String = verb(at: first + 1) ?? ""
        return ActionWords.certainVerbs.contains(action) || ["clear", "empty"].contains(action)
            || segments[first + 1] == "add"
    }

    /// As in `post-new.php`, which saves a draft before it shows its form.
    private var startsDraft: Bool {
        name.count == 2 && name[1] == "new" && ActionWords.objects.contains(name[0])
            && segments.last?.hasSuffix(".php") == true
    }

    var lastVerb: String? { segments.indices.last.flatMap(verb) }

    private var isInManual: Bool {
        segments.dropLast().contains(where: ActionWords.applicationFolders.contains)
    }

    private var hasIdentifierParameter: Bool {
        parameters.contains {
            ActionWords.isIdentifier($0.value) && !ActionWords.viewParameters.contains($0.name)
                && ($0.name.hasSuffix("id") || ActionWords.objects.contains($0.name))
        }
    }

    /// The verb that a segment consists of. Hyphens make a title, such as `remove-a-user`.
    private func verb(at index: Int) -> String? {
        let isLast: Bool = index == segments.count - 1
        guard !isLast || !isFile else { return nil }
        let words: [String] = isLast ? name : ActionWords.words(of: segments[index])
        if ActionWords.isVerb(words.joined()), !segments[index].contains(where: \.isNumber) {
            return words.joined()
        }
        if words.count == 2, ["force", "soft", "hard", "confirm", "do"].contains(words[0]),
            ActionWords.certainVerbs.contains(words[1])
        {
            return words[1]
        }
        let isScript: Bool = isLast && hasExtension && !segments[index].contains(".htm")
        guard (2...3).contains(words.count), isScript || words.count == 2 && !segments[index].contains("-")
        else { return nil }
        return [words[0], words[words.count - 1]].first(where: ActionWords.certainVerbs.contains)
    }

    // MARK: Choices

    /// As in `/set-language/fr`, `/locale/switch/fr` or `/lang/fr`. A site may keep that in its session.
    var storesChoice: Bool {
        if segments.count == 2, ["lang", "locale"].contains(segments[0]),
            ActionWords.isLanguageOrScript(segments[1])
        {
            return true
        }
        let names: [[String]] =
            [segments.suffix(3).flatMap { ActionWords.words(of: $0) }] + parameters.map(\.words)
        return !isFile && !isInManual
            && names.contains { words in
                words.count <= 4
                    && zip(words, words.dropFirst()).contains { first, second in
                        [first, second].contains(where: ActionWords.choices.contains)
                            && [first, second].contains(where: ["set", "switch", "change"].contains)
                    }
            }
    }

    /// Whether it asks for another style or theme than `page` has.
    func setsDisplay(of page: LinkTarget) -> Bool {
        parameters.contains { own in
            ActionWords.displayParameters.contains(own.name) && !own.value.isEmpty
                && !page.parameters.contains { $0.name == own.name && $0.value == own.value }
        }
    }

    // MARK: Tokens

    /// Whether a token in it only grants access to a file, a search or another view of a list.
    var onlyReads: Bool {
        let values: [String] = parameters.filter(\.namesAction).flatMap { ActionWords.words(of: $0.value) }
        let words: [String] = segments.flatMap { ActionWords.words(of: $0) } + parameters.map(\.name) + values
        if isFile || words.contains(where: ActionWords.downloadWords.contains) { return true }
        let others: [Parameter] = parameters.filter { !$0.isToken }
        return words.contains("search") || others.contains { ActionWords.searchParameters.contains($0.name) }
            || !others.isEmpty && others.allSatisfy { ActionWords.viewParameters.contains($0.name) }
    }
}
