import ArgumentParser

/// Where a package created by `mocra new` gets mocra from.
struct PackageDependencyOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "mocra's git URL, or the path of a checkout relative to the new package.", valueName: "url|path"))
    var mocra: String = "../mocra"
    @Option(help: ArgumentHelp("With a git URL: the branch to follow (default: main).", valueName: "name"))
    var branch: String?
    @Option(help: ArgumentHelp("With a git URL: the minimum tagged version.", valueName: "version"))
    var from: String?

    /// As in git, a colon before the first slash marks a URL or the `user@host:path` form.
    var isURL: Bool { mocra.prefix { $0 != "/" }.contains(":") }

    func validate() throws {
        guard !mocra.isEmpty else { throw ValidationError("--mocra is empty: expected a git URL or a path") }
        guard branch != "" else { throw ValidationError("--branch is empty: expected a branch name") }
        guard !identity.isEmpty, mocra.wholeMatch(of: /[^\/]*:\/*/) == nil else {
            throw ValidationError(
                "--mocra \(mocra.debugDescription): the URL must end with the repository's name")
        }
        guard isURL || (branch == nil && from == nil) else {
            throw ValidationError("--branch and --from need a git URL in --mocra")
        }
        guard let from else { return }
        guard branch == nil else { throw ValidationError("use either --branch or --from") }
        guard from.wholeMatch(of: /[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?/) != nil else {
            throw ValidationError("--from \(from.debugDescription): expected a version such as 0.1.0")
        }
    }

    /// The entry for the manifest's `dependencies`.
    var declaration: String {
        guard isURL else { return ".package(name: \"mocra\", path: \(mocra.debugDescription))" }
        let requirement = from.map { "from: \"\($0)\"" } ?? "branch: \((branch ?? "main").debugDescription)"
        return ".package(url: \(mocra.debugDescription), \(requirement))"
    }

    /// SwiftPM identifies a remote package by the last component of its URL.
    var identity: String {
        guard isURL, let last = mocra.split(separator: "/").last?.split(separator: ":").last else {
            return "mocra"
        }
        return String(last.hasSuffix(".git") ? last.dropLast(4) : last)
    }
}
