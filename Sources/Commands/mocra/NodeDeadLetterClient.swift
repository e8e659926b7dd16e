internal import Foundation
internal import MocraCrawlCommand
internal import MocraFastPath

/// Implements `mocra dlq` through a node's API.
struct NodeDeadLetterClient {
    let selection: DeadLetterSelection

    func list(json: Bool) async throws {
        let letters = try await all()
        for letter in letters {
            if json {
                letter.printRaw()
            } else {
                let work = letter["topic"].text == nil ? "input to step \(letter["node"].text ?? "")" : "task"
                let subject = letter["url"].text ?? work
                let words = [
                    letter["id"].text ?? "", letter["kind"].text ?? "", "\(letter["attempts"].count)×",
                    subject,
                    letter["text"].text ?? "",
                ]
                print(words.joined(separator: "  "))
            }
        }
        if letters.isEmpty, !json { Terminal.printError("no dead letters") }
    }

    func show(_ id: UUIDv7) async throws { try await ask("/dlq/messages/\(id)").printRaw() }

    func requeue(_ ids: [String], all: Bool) async throws {
        try selection.checkChoice(ids, all: all)
        guard ids.isEmpty else {
            var stopped: [String] = []
            for id in ids {
                let path = "/dlq/messages/\(try DeadLetterSelection.identifier(id))/requeue"
                stopped += try await ask(path, method: "POST")["stopped_runs"].texts
            }
            Terminal.printError("\(ids.count) requeued")
            return report(stopped: stopped)
        }
        var filter: [String: any Sendable] = [:]
        filter["kind"] = selection.kind
        filter["host"] = selection.host
        filter["module"] = selection.module
        filter["limit"] = selection.limit
        let change = try await selection.node.ask("/dlq/requeue", method: "POST", body: filter)
        Terminal.printError("\(change["done"].count) requeued, \(change["gone"].count) not found")
        report(stopped: change["stopped_runs"].texts)
    }

    private func report(stopped runs: [String]) {
        for run in Set(runs).sorted() {
            Terminal.printError(
                "run \(run) stays stopped; to fetch its URLs, run: mocra runs \(run) --resume")
        }
    }

    func remove(_ ids: [String], all: Bool) async throws {
        try selection.checkChoice(ids, all: all)
        let chosen = ids.isEmpty ? try await self.all().compactMap { $0["id"].text } : ids
        for id in chosen {
            _ = try await ask("/dlq/messages/\(DeadLetterSelection.identifier(id))", method: "DELETE")
        }
        Terminal.printError("\(chosen.count) removed")
    }

    private func ask(_ path: String, method: String = "GET") async throws -> NodeAnswer {
        try await selection.node.ask(path, method: method)
    }

    /// The matching dead letters, newest first.
    private func all() async throws -> [NodeAnswer] {
        let most = selection.limit ?? .max
        var letters: [NodeAnswer] = []
        var cursor: String?
        repeat {
            var query = [URLQueryItem(name: "limit", value: "\(min(1_000, max(1, most - letters.count)))")]
            for (name, value) in [
                ("kind", selection.kind), ("host", selection.host), ("module", selection.module),
                ("cursor", cursor),
            ] {
                if let value { query.append(URLQueryItem(name: name, value: value)) }
            }
            var place = URLComponents()
            place.path = "/dlq/messages"
            place.queryItems = query
            let page = try await ask(place.string ?? "")
            letters += page["messages"].list
            cursor = page["next"].text
        } while cursor != nil && letters.count < most
        return letters
    }
}
