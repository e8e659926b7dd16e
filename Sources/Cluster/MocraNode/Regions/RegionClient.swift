import Foundation
import MocraEngine
import MocraFastPath

/// What a region tells the others about itself. It names no account, run or URL.
struct RegionSummary: Codable, Sendable {
    static let unreachable = "unreachable"
    static let reportedStatuses = ["up", "degraded", "down"]
    static let schema: APISchema = .object([
        .init("region", .string), .init("status", .choice(reportedStatuses + [unreachable])),
        .init("nodes", .integer(nil), isRequired: false),
        .init("live_nodes", .integer(nil), isRequired: false),
        .init("totals", Usage.schema, isRequired: false), .init("error", .string, isRequired: false),
    ])

    var region: String
    /// The health of the node that responded.
    var status: String
    var nodes: Int?
    var liveNodes: Int?
    /// Nil if the region does not export metrics.
    var totals: Usage?
    /// Why the region is unreachable.
    var error: String?
}

/// Requests another region's summary.
struct RegionClient: Sendable {
    private struct Failure: Error {
        let reason: String
    }

    static let path = "/regions/local"
    /// The timeout for each address.
    private static let timeoutMs: Int = 3_000

    let region: RegionDirectory.Region

    /// Tries the region's addresses in order.
    func summary() async -> RegionSummary {
        var configuration = FetchConfiguration()
        // The operator has chosen these addresses, which are often private.
        (configuration.addressPolicy, configuration.usesSearchDomains) = (.any, true)
        (configuration.timeoutMs, configuration.maxResponseSizeBytes) = (Self.timeoutMs, 64 << 10)
        configuration.caFile = region.caFile
        (configuration.clientCert, configuration.clientKey) = (region.clientCert, region.clientKey)
        let fetcher: Fetcher
        do throws(FetchError) {
            fetcher = try Fetcher(configuration)
        } catch {
            return unreachable([error.message])
        }
        var found: RegionSummary?
        var reasons: [String] = []
        for address in region.addresses where found == nil {
            do {
                found = try await request(address, fetcher)
            } catch {
                let reason = (error as? Failure)?.reason ?? (error as? FetchError)?.message ?? "\(error)"
                reasons.append("\(address): \(reason)")
            }
        }
        await fetcher.shutdown()
        return found ?? unreachable(reasons)
    }

    private func request(_ address: String, _ fetcher: Fetcher) async throws -> RegionSummary {
        let response = try await fetcher.fetch(FetchRequest(try WebURL(address + Self.path)))
        let (status, body) = (response.status, response.bodyCopy())
        guard status == 200 else { throw Failure(reason: "status \(status)") }
        guard let summary = try? NodeFiles.decoder.decode(RegionSummary.self, from: Data(body)),
            RegionSummary.reportedStatuses.contains(summary.status)
        else { throw Failure(reason: "the response is not from a mocra node") }
        guard summary.region == region.name else {
            throw Failure(reason: "it is in region \(String(summary.region.prefix(63)).debugDescription)")
        }
        return summary
    }

    private func unreachable(_ reasons: [String]) -> RegionSummary {
        RegionSummary(
            region: region.name, status: RegionSummary.unreachable, error: reasons.joined(separator: "; "))
    }
}
