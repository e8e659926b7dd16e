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
            [submission.api.map { "--api=\($0)" }, submission.keyFile.map { "--key-file=\($0)" }].compactMap(
                \.self))
    }

    func run() async throws {
        let id = if let run = submission.run { try await resume(run) } else { try await submit() }
        guard !submission.onlyChanges else { return try await reportChange(of: id) }
        guard !submission.isDetached else { return print(id) }
        var next: String? = id
        while let pass = next { next = try await RunFollower(pass, address, submission).follow() }
    }

    private func submit() async throws -> String {
        let uploads = try await uploadLists(to: "/jobs/uploads" + Self.query(["account": submission.account]))
        let query = Self.query([
            "account": submission.account, "name": submission.name,
            "idempotency_key": submission.move?.idempotencyKey,
        ])
        func send() async throws -> String {
            let id = try await post("/jobs" + query, uploads: uploads, wrapping: { $0 })["run_id"].text ?? ""
            if !submission.isQuiet { Terminal.printError("mocra: submitted as run \(id)") }
            return id
        }
        guard let move = submission.move else { return try await send() }
        return try await move.recording(send)
    }

    /// Changes a run by the job's options. Without any, the run stays as it is.
    private func resume(_ run: String) async throws -> String {
        let id = try await address.latestRunID(of: run)
        guard submission.hasOptions else { return id }
        let uploads = try await uploadLists(to: "/jobs/\(id)/uploads")
        let path = "/jobs/\(id)/" + (submission.onlyChanges ? "change" : "resume")
        _ = try await post(path, uploads: uploads) { ["job": $0] }
        return id
    }

    private func reportChange(of id: String) async throws {
        let run = try await address.ask("/runs/\(id)")
        let isOver = !["queued", "running"].contains(run["state"].text) && run["is_scheduled"].count == 0
        Terminal.printError(
            "mocra: run \(id) has taken the seeds"
                + (isOver ? "; to crawl them, run: mocra runs \(id) --resume" : ""))
    }

    /// Posts the job, and prints the node's warnings.
    ///
    /// - Parameter uploads: By path, the names of the job's uploads.
    private func post(
        _ path: String, uploads: [String: String], wrapping body: ([String: Any]) -> [String: Any]
    )
        async throws -> NodeAnswer
    {
        // The node's messages name the uploads, and the user knows the files.
        func local(_ text: String) -> String { uploads.reduce(text) { $0.replacing($1.value, with: $1.key) } }
        do {
            let answer = try await post(path, body(try members(of: submission.file(uploads: uploads))))
            for warning in answer["warnings"].texts { Terminal.printError("mocra: \(local(warning))") }
            return answer
        } catch let error as ExitError {
            throw ExitError(error.code, error.message.map(local))
        }
    }

    private func uploadLists(to route: String) async throws -> [String: String] {
        var uploads: [String: String] = [:]
        for path in submission.localLists { uploads[path] = "upload:" + (try await upload(path, to: route)) }
        return uploads
    }

    /// Returns the upload's id.
    private func upload(_ path: String, to route: String) async throws -> String {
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
                id = try await post(route, piece)["upload"].text
                offset += exchange(&pending, with: []).count
                if bytes.isEmpty { return id ?? "" }
            }
        } catch let error as TextFileError {
            throw ExitError(ExitError.wrongUse, "\(error)")
        }
    }

    private static func query(_ parameters: KeyValuePairs<String, String?>) -> String {
        let pairs = parameters.compactMap { name, value in
            value?.addingPercentEncoding(withAllowedCharacters: .alphanumerics).map { "\(name)=\($0)" }
        }
        return pairs.isEmpty ? "" : "?" + pairs.joined(separator: "&")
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
