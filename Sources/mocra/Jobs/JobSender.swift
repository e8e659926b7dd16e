import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// `mocra crawl --submit`: sends a job with its lists to a node, and follows its run.
struct JobSender {
    /// In Base64, a piece stays below the API's limit on a body.
    private static let pieceBytes: Int = 640 << 10

    private let submission: JobSubmission
    private let address: NodeAddress

    init(_ submission: JobSubmission) throws {
        self.submission = submission
        address = try NodeAddress.parse(
            ["--api=\(submission.api)"] + (submission.keyFile.map { ["--key-file=\($0)"] } ?? []))
    }

    func run() async throws {
        let id = if let run = submission.run { try await resume(run) } else { try await submit() }
        guard !submission.isDetached else { return print(id) }
        try await RunFollower(id, address, submission).follow()
    }

    private func submit() async throws -> String {
        var uploads: [String: String] = [:]
        for path in submission.localLists { uploads[path] = "upload:" + (try await upload(path)) }
        guard let move = submission.move else { return try await submit(uploads, query: query) }
        let keyed = query + (query.isEmpty ? "?" : "&") + "idempotency_key=" + move.idempotencyKey
        return try await move.recording { try await submit(uploads, query: keyed) }
    }

    /// - Parameter uploads: By path, the names of the job's uploads.
    private func submit(_ uploads: [String: String], query: String) async throws -> String {
        // The node's messages name the uploads, and the user knows the files.
        func local(_ text: String) -> String { uploads.reduce(text) { $0.replacing($1.value, with: $1.key) } }
        let answer: NodeAnswer
        do {
            answer = try await post("/jobs" + query, try members(of: submission.file(uploads: uploads)))
        } catch let error as ExitError {
            throw ExitError(error.code, error.message.map(local))
        }
        for warning in answer["warnings"].texts { Terminal.printError("mocra: \(local(warning))") }
        let id = answer["run_id"].text ?? ""
        if !submission.isQuiet { Terminal.printError("mocra: submitted as run \(id)") }
        return id
    }

    /// Continues a run with the job's options. Without any, the run stays as it is.
    private func resume(_ run: String) async throws -> String {
        guard let id = UUIDv7(run)?.description else {
            throw ExitError(ExitError.wrongUse, "--attach: \(run.debugDescription) is not the id of a run")
        }
        guard submission.hasOptions else { return id }
        let answer = try await post(
            "/jobs/\(id)/resume", ["job": try members(of: submission.file(uploads: [:]))])
        for warning in answer["warnings"].texts { Terminal.printError("mocra: \(warning)") }
        return id
    }

    /// Returns the upload's id.
    private func upload(_ path: String) async throws -> String {
        var id: String?
        var offset = 0
        var pending: [UInt8] = []
        do {
            let file =
                try path == "-"
                ? FileBytes(descriptor: STDIN_FILENO, name: "standard input") : FileBytes(path: path)
            while true {
                let bytes = try file.next()
                pending += bytes
                guard bytes.isEmpty || pending.count >= Self.pieceBytes else { continue }
                var piece: [String: Any] = ["offset": offset, "data": Data(pending).base64EncodedString()]
                piece["upload"] = id
                id = try await post("/jobs/uploads" + query, piece)["upload"].text
                offset += exchange(&pending, with: []).count
                if bytes.isEmpty { return id ?? "" }
            }
        } catch let error as TextFileError {
            throw ExitError(ExitError.wrongUse, "\(error)")
        }
    }

    private var query: String {
        submission.account.flatMap { $0.addingPercentEncoding(withAllowedCharacters: .alphanumerics) }
            .map { "?account=" + $0 } ?? ""
    }

    private func post(_ path: String, _ body: [String: Any]) async throws -> NodeAnswer {
        do {
            return try await address.ask(path, method: "POST", body: body, isSlow: true)
        } catch let error as ExitError where error.message?.hasPrefix("route not found") == true {
            throw ExitError(ExitError.failed, "the node takes no jobs: set jobs.enabled = true in its file")
        }
    }

    private func members(of file: String) throws -> [String: Any] {
        try JSONSerialization.jsonObject(with: Data(file.utf8)) as? [String: Any] ?? [:]
    }
}
