internal import Foundation
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

extension NodeAddress {
    /// How often a page is asked for while its shard moves, once a second.
    private static let pageAttemptsMax: Int = 15

    /// Visits every page of a list that has a cursor.
    func forEachPage(of path: String, _ parameters: [String: String], _ visit: (NodeAnswer) throws -> Void)
        async throws
    {
        var parameters = parameters
        let kept = KeptFetcher()
        let result: Result<Void, any Error>
        do {
            repeat {
                let page = try await page(Self.path(path, parameters), kept)
                try visit(page)
                parameters["cursor"] = page["next"].text
            } while parameters["cursor"] != nil
            result = .success(())
        } catch {
            result = .failure(error)
        }
        await kept.take()?.fetcher.shutdown()
        try result.get()
    }

    private func page(_ path: String, _ kept: KeptFetcher) async throws -> NodeAnswer {
        for _ in 1..<Self.pageAttemptsMax {
            let (status, bytes) = try await answer(path, isSlow: true, kept: kept)
            if status == 200, case let page = NodeAnswer(bytes: bytes), page.isObject { return page }
            guard status == 503 else { break }
            try await Task.sleep(for: .seconds(1))
        }
        // Asks once more for the node's own message.
        return try await ask(path, isSlow: true)
    }

    static func path(_ path: String, _ parameters: [String: String]) -> String {
        path + "?" + parameters.map { "\($0)=\(escaped($1))" }.joined(separator: "&")
    }

    static func escaped(_ text: String) -> String {
        let plain = CharacterSet(charactersIn: "abcdefghijklmnopqrstuvwxyz0123456789-._*")
        return text.addingPercentEncoding(withAllowedCharacters: plain) ?? ""
    }
}
