import MocraFastPath

/// Remembers the applications that a crawl for documents has recognized, for those that list their changes.
///
/// Isolation: any thread.
final class Applications: Sendable {
    private static let perHostMax: Int = 16

    private let profiles: @Sendable () -> [Profile]
    private let rows: SiteRows?
    private let known: SharedRecentTable<[Application]> = SharedRecentTable(generationMax: 1 << 12)

    /// Nil without `frontier.documents`, and without profiles.
    init?(_ context: FeatureContext, _ options: RunOptions) throws(EngineError) {
        let setting: String = context.plan.configuration.frontier.profile
        guard context.modules.indices.contains(where: context.wantsDocuments),
            setting != FrontierConfiguration.noProfiles
        else { return nil }
        profiles = try ProfileFile.profiles(setting)
        rows = SiteRows(context, options)
    }

    /// Those that this run or an earlier pass has recognized on a host.
    func on(host: Substring) -> [Application] {
        known.update(host.stableHash, default: stored(host)) { $0 }
    }

    func add(_ application: Application) {
        guard application.profile.changes != nil else { return }
        let host: Substring = application.base.host
        known.update(host.stableHash, default: stored(host)) { [rows] all in
            guard all.count < Self.perHostMax,
                !all.contains(where: {
                    $0.base == application.base && $0.profile.name == application.profile.name
                })
            else { return }
            all.append(application)
            rows?.write("applications/\(host)") { writer in
                for each in all {
                    writer.text(each.profile.name)
                    writer.text(each.base.href)
                }
            }
        }
    }

    private func stored(_ host: Substring) -> [Application] {
        let found: [Application]? = rows?.read("applications/\(host)") { reader throws(RowError) in
            var all: [Application] = []
            while !reader.isAtEnd {
                let (name, href) = (try reader.text(), try reader.text())
                guard let profile = profiles().first(where: { $0.name == name }), let base = try? WebURL(href)
                else { continue }
                all.append(Application(profile: profile, base: base))
            }
            return all
        }
        return found ?? []
    }
}
