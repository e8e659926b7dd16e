// The places that a job on a node may read and write.
internal import Foundation
internal import MocraEngine
internal import MocraFastPath

extension JobPlace {
    /// How an output names one of the node's sinks.
    static let sinkPrefix: String = "sink:"

    /// The plan with the node's options on its URLs. Refuses a destination that the job may not write.
    func resolving(_ plan: CrawlPlan) throws(JobRefusal) -> CrawlPlan {
        var resolved = plan
        resolved.namedOutputs = try plan.namedOutputs.map { output throws(JobRefusal) in
            guard !output.hasPrefix(Self.sinkPrefix) else { return output }
            return try allowed(output, flag: "-o", or: sinks.map { Self.sinkPrefix + $0.name })
        }
        if let directory = plan.files?.directory {
            resolved.files?.directory = try allowed(directory, flag: "--save", or: [])
        }
        return resolved
    }

    /// The URL with the options of the prefix that it is below.
    fileprivate func allowed(_ url: String, flag: String, or others: [String]) throws(JobRefusal) -> String {
        let places = prefixes.map { $0.prefix { $0 != "?" } }
        // Options could name another server or credential.
        if !url.utf8.contains(UInt8(ascii: "?")),
            let index = places.firstIndex(where: { url.utf8.starts(with: $0.utf8) })
        {
            let resolved = url + prefixes[index].dropFirst(places[index].count)
            // The store refuses a key with dot segments, which could lead out of the prefix.
            guard let reason = RemoteFiles.refusal(of: resolved) else { return resolved }
            throw JobRefusal("\(flag) \(RemoteFiles.place(of: String(url.prefix(200)))): \(reason)")
        }
        let accepted = others + places.map { "\($0)…" }
        throw JobRefusal(
            "\(flag) \(RemoteFiles.place(of: String(url.prefix(200)))): "
                + (accepted.isEmpty
                    ? "the node allows jobs no such place (jobs.prefixes)"
                    : "this node accepts only \(accepted.joined(separator: ", ")), without options"))
    }
}

/// Finds the lists that a job names: its account's uploads, and objects below the node's prefixes.
final class JobSources {
    static let uploadPrefix: String = "upload:"
    private static let blockListBytesMax: Int = 1 << 30

    private let place: JobPlace
    /// By path, how the job names each upload.
    private var names: [String: String] = [:]

    init(_ place: JobPlace) { self.place = place }

    var uploads: [String] { Array(names.keys) }

    /// The path or URL from which the node reads a list.
    func path(_ source: String, flag: String) throws(JobRefusal) -> String {
        guard source.hasPrefix(Self.uploadPrefix) else {
            return try place.allowed(source, flag: flag, or: [Self.uploadPrefix + "ID"])
        }
        return try upload(source, flag: flag)
    }

    /// The path of one of the account's uploads.
    func upload(_ source: String, flag: String) throws(JobRefusal) -> String {
        guard source.hasPrefix(Self.uploadPrefix),
            let id = UUIDv7(String(source.dropFirst(Self.uploadPrefix.count))),
            case let path = "\(place.uploads)/\(id)", FileManager.default.fileExists(atPath: path)
        else { throw JobRefusal("\(flag) \(source.prefix(60)): the account has no such upload on this node") }
        names[path] = source
        return path
    }

    /// Checks a block list or a pattern file, and copies it to the job's directory. Returns `name`.
    func copyList(_ source: String, flag: String, as name: String) throws -> String {
        let (origin, copy) = (try path(source, flag: flag), "\(place.lists)/\(name)")
        do {
            let file = try RemoteFiles.openList(at: origin, orPath: origin, bytesMax: Self.blockListBytesMax)
            var pending: [UInt8] = []
            while case let bytes = try file.next(), !bytes.isEmpty {
                pending += bytes
                if pending.count >= 4 << 20 { try DurableFile.extend(exchange(&pending, with: []), to: copy) }
            }
            try DurableFile.extend(pending, to: copy)
            if flag != "--block-list" {
                _ = try PatternList(path: copy)
            } else if let skipped = try BlockList(path: copy).skippedRules {
                Terminal.printError("warning: " + skipped.replacing(copy, with: source))
            }
        } catch let error as StoreError {
            throw error
        } catch {
            throw JobRefusal("\(flag) " + renaming("\(error)".replacing(copy, with: source)))
        }
        return name
    }

    /// A message with the job's own names in place of the node's paths.
    func renaming(_ message: String) -> String {
        names.reduce(message) { $0.replacing($1.key, with: $1.value) }
    }
}
