import ArgumentParser
internal import Foundation
internal import MocraEngine

/// The options of `mocra crawl` for files and link checking.
struct FileOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            Save files in this directory or below an s3:// URL; by default every response that \
            is not HTML. With --module, the directory for its file fields.
            """, valueName: "directory"))
    var save: String?
    @Option(
        help: ArgumentHelp(
            "Save only these types, such as pdf,image. Accepted: \(FileTypes.accepted). Repeatable.",
            valueName: "types"))
    var saveType: [String] = []
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Save only files whose URL matches this regular expression. Repeatable.", valueName: "regex"))
    var saveMatch: [String] = []
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Fail a file that is larger than this, such as 50MB (default: no limit).", valueName: "bytes"))
    var saveMaxSize: String?
    @Flag(help: "Do not fetch the files of --save-type and --save-match that pages link to on other hosts.")
    var noOffsiteFiles = false
    @Option(
        help: ArgumentHelp(
            "Give all files in tar shards this extension, such as jpg, as Hugging Face's datasets requires.",
            valueName: "extension"))
    var tarMember: String?
    @Flag(
        help: """
            Also fetch the images, style sheets, scripts, fonts and embedded files of each page, from any \
            host, for --save or WARC output. --save-type audio,video adds those.
            """)
    var assets = false
    @Flag(
        help: """
            Report broken links, images and anchors with their referring pages, and exit with code 3 if \
            there are any. Items are written only with -o.
            """)
    var checkLinks = false
    @Option(
        help: ArgumentHelp(
            "With --check-links, count these statuses as working, such as 403,500-599. Repeatable.",
            valueName: "statuses"))
    var acceptStatus: [String] = []

    func validate() throws {
        if let reason = save.flatMap(RemoteFiles.refusal) { throw ValidationError("--save: \(reason)") }
    }

    /// Nil if no option was given.
    var plan: FilePlan? {
        let types = saveType.flatMap { $0.split(separator: ",", omittingEmptySubsequences: false) }
        let plan = FilePlan(
            directory: save.map { RemoteFiles.store(for: $0) == nil ? URL(fileURLWithPath: $0).path : $0 },
            types: types.map { String($0.trimmed) },
            patterns: saveMatch, fetchesAssets: assets, checksLinks: checkLinks,
            acceptedStatuses: acceptStatus.isEmpty ? nil : acceptStatus,
            staysInScope: noOffsiteFiles ? true : nil, memberExtension: tarMember)
        return plan == FilePlan() ? nil : plan
    }
}

/// What a crawl stores of `FileOptions`.
struct FilePlan: Codable, Equatable {
    var directory: String?
    var types: [String] = []
    var patterns: [String] = []
    var fetchesAssets = false
    var checksLinks = false
    var acceptedStatuses: [String]?
    var staysInScope: Bool?
    var memberExtension: String?

    /// The kinds of assets, under their groups' names in `--save-type`.
    private static let groups: [PageAsset.Kind: String] = [
        .image: "image", .stylesheet: "css", .script: "js", .font: "font", .audio: "audio", .video: "video",
    ]
    private static let usualAssets: Set<PageAsset.Kind> = [.image, .stylesheet, .script, .font, .file]

    /// Those of `--assets`, and those that `--save-type` names.
    var assetKinds: Set<PageAsset.Kind> {
        let saved = FileTypes(types)
        var kinds = Set(Self.groups.filter { saved?.touches(group: $0.value) == true }.keys)
        if saved?.touches(group: "document") == true { kinds.insert(.file) }
        // Only style sheets name fonts.
        if kinds.contains(.font) { kinds.insert(.stylesheet) }
        return fetchesAssets ? kinds.union(Self.usualAssets) : kinds
    }

    /// Those of `--accept-status`.
    func statuses() throws -> Set<Int> {
        guard let acceptedStatuses else { return [] }
        guard checksLinks else {
            throw ExitError(ExitError.wrongUse, "--accept-status requires --check-links")
        }
        var statuses: Set<Int> = []
        for part in acceptedStatuses.flatMap({ $0.split(separator: ",", omittingEmptySubsequences: false) }) {
            let ends = part.split(separator: "-", omittingEmptySubsequences: false).map {
                Int($0.trimmed) ?? 0
            }
            guard let first = ends.first, let last = ends.last, ends.count <= 2, first >= 100, first <= last,
                last <= 999
            else {
                throw ExitError(
                    ExitError.wrongUse,
                    "--accept-status: found \(String(part.prefix(40)).debugDescription), accepted: statuses"
                        + " and ranges, such as 403,500-599")
            }
            statuses.formUnion(first...last)
        }
        return statuses
    }

    func saving() throws -> FileSaving? {
        guard let directory else {
            // These types also choose assets, which an archive takes without a directory.
            let addsAssets =
                fetchesAssets && types.allSatisfy { ["audio", "video"].contains($0.lowercased()) }
            if patterns.isEmpty, types.isEmpty || addsAssets { return nil }
            throw ExitError(
                ExitError.wrongUse,
                "\(types.isEmpty ? "--save-match" : "--save-type") requires --save DIR or -o FILE.tar")
        }
        if let wrong = types.first(where: { FileTypes([$0]) == nil }) {
            throw ExitError(
                ExitError.wrongUse,
                "--save-type: found \(wrong.debugDescription), accepted: \(FileTypes.accepted)")
        }
        var saving = FileSaving(directory: directory)
        saving.leavesScope = staysInScope != true
        saving.memberExtension = memberExtension.map { String($0.lowercased().trimmingPrefix(".")) }
        if let ending = saving.memberExtension, !TarSample.accepts(extension: ending) {
            throw ExitError(
                ExitError.wrongUse,
                "--tar-member: found \(ending.debugDescription), accepted: a common extension such as"
                    + " jpg, or bin"
            )
        }
        if !types.isEmpty { saving.types = FileTypes(types) }
        if fetchesAssets { saving.assetTypes = FileTypes(Self.usualAssets.compactMap { Self.groups[$0] }) }
        for pattern in patterns {
            do throws(ExtractionError) {
                saving.patterns.append(try TextPattern(pattern))
            } catch {
                throw ExitError(ExitError.wrongUse, "--save-match: \(error)")
            }
        }
        return saving
    }
}
