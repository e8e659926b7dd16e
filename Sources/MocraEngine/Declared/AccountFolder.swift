import MocraFastPath

/// Where an account's `file` fields are saved, so that it never replaces another account's download.
///
/// `{account}` in `files_dir` expands as in a sink's path. Without it, an account gets the subdirectory
/// `@ACCOUNT`, which cannot be the directory of a host.
struct AccountFolder {
    private static let placeholder = "{account}"

    private(set) var saving: FileSaving
    /// Nil if the account has no subdirectory.
    private var subdirectory: String?

    init(of account: String, in shared: FileSaving) {
        saving = shared
        var context = SinkContext(directory: nil, isResuming: false)
        context.account = account
        // An object store's URL can end in options.
        let isRemote = RemoteFiles.store(for: shared.directory) != nil
        let place = shared.directory.prefix { !isRemote || $0 != "?" }
        let options = shared.directory.dropFirst(place.count)
        if place.contains(Self.placeholder) {
            saving.directory =
                String(place).replacing(Self.placeholder, with: context.accountSegment) + options
        } else if !account.isEmpty {
            let name = "@" + context.accountSegment
            saving.directory = "\(place)\(place.hasSuffix("/") ? "" : "/")\(name)\(options)"
            subdirectory = name
        }
    }

    /// The file as its item lists it, with a path that is relative to `files_dir`.
    func listed(_ file: SavedFile) -> SavedFile {
        guard let subdirectory else { return file }
        return SavedFile(
            directory: FilePaths.folder(of: file.directory), path: "\(subdirectory)/\(file.path)",
            size: file.size, hash: file.hash, isRenamed: file.isRenamed)
    }
}

extension StepRules {
    /// How the step saves files in a run of this account. Nil if it saves none.
    func saving(for account: String) -> FileSaving? {
        saving.map { reach == .itemFile ? AccountFolder(of: account, in: $0).saving : $0 }
    }
}
