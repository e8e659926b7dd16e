import MocraFastPath

/// Reads the profiles that `frontier.profile` names.
package enum ProfileFile {
    private static let profilesMax: Int = 100

    private static let builtIn: [Profile] = {
        do throws(FileFaults) {
            return try read(try ConfigurationFile(name: "built-in profiles", toml: builtInText))
        } catch {
            preconditionFailure("\(error)")
        }
    }()

    package static func check(_ setting: String) throws(FileFaults) { _ = try own(setting) }

    /// The profiles of a run. The built-in ones are parsed on first use, which most crawls never reach.
    static func profiles(_ setting: String) throws(EngineError) -> @Sendable () -> [Profile] {
        guard FrontierConfiguration.isProfileFile(setting) else {
            return { setting == FrontierConfiguration.noProfiles ? [] : builtIn }
        }
        do throws(FileFaults) {
            let own: [Profile] = try own(setting)
            let all: [Profile] = own + builtIn.filter { other in !own.contains { $0.name == other.name } }
            return { all }
        } catch {
            throw .configuration([
                ConfigurationError(
                    key: "frontier.profile", fault: .notAccepted, found: setting,
                    accepted: "\"auto\", \"none\" or a file of profiles (\(error))")
            ])
        }
    }

    private static func own(_ setting: String) throws(FileFaults) -> [Profile] {
        FrontierConfiguration.isProfileFile(setting) ? try read(try ConfigurationFile(path: setting)) : []
    }

    private static func read(_ file: ConfigurationFile) throws(FileFaults) -> [Profile] {
        let faults = FaultList(file: file.name)
        var profiles: [Profile] = []
        if var root = TableReader(file.root, "", faults) {
            let values: [FileValue] = root.list("profiles")
            if !(1...profilesMax ~= values.count) {
                root.fault("profiles", "found \(values.count), accepted: 1 to \(profilesMax) profiles")
            }
            for (index, value) in values.prefix(profilesMax).enumerated() {
                guard var table = root.table("profiles[\(index)]", value) else { continue }
                let profile: Profile = table.profile()
                if profiles.contains(where: { $0.name == profile.name }) {
                    table.fault("name", "another profile has it")
                }
                profiles.append(profile)
            }
            root.finish()
        }
        try faults.finish()
        return profiles
    }
}

extension TableReader {
    fileprivate mutating func profile() -> Profile {
        require("name")
        let name: String? = read("name", "1 to 60 printable characters") { kind in
            guard case .text(let text) = kind, 1...60 ~= text.count else { return nil }
            return text.utf8.allSatisfy { $0 >= 0x20 } ? text : nil
        }
        var profile = Profile(name: name ?? "")
        let marks: [FileValue] = list("marks")
        if marks.isEmpty { fault("marks", "missing, accepted: tables such as { css = \"#footer .name\" }") }
        for (index, value) in marks.enumerated() {
            guard var mark = table("marks[\(index)]", value) else { continue }
            mark.require("css")
            let (css, text, base) = (mark.selector("css"), mark.pattern("text"), mark.pattern("base"))
            if let css { profile.marks.append(Profile.Mark(element: css, text: text, base: base)) }
            mark.finish()
        }
        profile.views = urlPatterns("views")
        profile.lists = urlPatterns("lists")
        profile.reachesBeyondBase = flag("beyond_base") ?? false
        profile.kept = selector("keep")
        profile.namespaceElement = selector("view_namespace")
        if let value = value("sitemap"), var sitemap = table("sitemap", value) {
            let (url, needs) = (sitemap.reference("url"), sitemap.pattern("needs"))
            profile.sitemap = url.map { Profile.Sitemap(url: $0, needs: needs) }
            sitemap.finish()
        } else if !profile.lists.isEmpty {
            fault("lists", "they are left out only if a sitemap has their documents: add sitemap")
        }
        if let value = value("changes"), var changes = table("changes", value) {
            changes.require("kind")
            let kind: Profile.ChangeSource.Kind? = changes.choice("kind")
            if let api = changes.reference("api"), let kind {
                profile.changes = Profile.ChangeSource(kind: kind, api: api)
            }
            changes.finish()
        }
        finish()
        return profile
    }

    private mutating func require(_ key: String) { if value(key) == nil { fault(key, "missing") } }

    /// A required URL that stays on the host of any base.
    private mutating func reference(_ key: String) -> String? {
        require(key)
        return read(key, "a URL relative to the application's base") { kind in
            guard case .text(let text) = kind, let base = try? WebURL("http://base.invalid/"),
                (try? WebURL(text, base: base))?.origin == base.origin
            else { return nil }
            return text
        }
    }

    private mutating func selector(_ key: String) -> HTMLSelector? {
        value(key).flatMap { compile($0, key) { text throws(ExtractionError) in try HTMLSelector(text) } }
    }

    private mutating func pattern(_ key: String) -> TextPattern? { value(key).flatMap { pattern($0, key) } }

    private mutating func urlPatterns(_ key: String) -> URLPatterns {
        let values: [FileValue] = list(key)
        return URLPatterns(values.compactMap { pattern($0, key) })
    }

    private func pattern(_ value: FileValue, _ key: String) -> TextPattern? {
        if let text = value.string, let reason = URLPatternMistake.fault(of: text) {
            fault(key, value, reason)
            return nil
        }
        return compile(value, key) { text throws(ExtractionError) in try TextPattern(text) }
    }

    private func compile<Value>(
        _ value: FileValue, _ key: String, _ make: (String) throws(ExtractionError) -> Value
    ) -> Value? {
        guard let text = value.string, !text.isEmpty else {
            fault(key, value, "found \(value.found), accepted: a string that is not empty")
            return nil
        }
        do {
            return try make(text)
        } catch {
            fault(key, value, "\(error)")
            return nil
        }
    }
}
