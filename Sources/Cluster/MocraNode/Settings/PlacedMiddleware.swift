// Middleware whose weight an operator has overridden.

import MocraEngine
import MocraFastPath

struct PlacedMiddleware: Middleware {
    let base: any Middleware
    let weight: Int

    func request(
        _ request: inout MocraEngine.Request, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { try await base.request(&request, place) }

    func send(_ request: inout FetchRequest, _ place: MiddlewarePlace) { base.send(&request, place) }

    func fetched(_ response: borrowing Response, _ attempt: FetchAttempt) async throws -> FetchVerdict {
        try await base.fetched(response, attempt)
    }

    func failed(_ failure: FetchFailure, _ attempt: FetchAttempt) async throws -> FetchVerdict {
        try await base.failed(failure, attempt)
    }

    func response(
        _ response: borrowing Response, _ place: MiddlewarePlace
    ) async throws -> MiddlewareVerdict { try await base.response(response, place) }

    func item(_ item: JSONNode, _ place: MiddlewarePlace) async throws -> ItemVerdict {
        try await base.item(item, place)
    }
}
