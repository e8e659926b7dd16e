import Foundation
import MocraEngine
import MocraFastPath

/// The file `node.region_directory`, which maps accounts to regions and regions to API addresses.
struct RegionDirectory: Sendable, Equatable {
    struct Region: Sendable, Equatable {
        let name: String
        /// Base URLs without a trailing slash. Redirects go to the first.
        var addresses: [String] = []
        /// PEM files for requests to the region's API.
        var caFile: String?
        var clientCert: String?
        var clientKey: String?
    }

    static let redirection = (307, "The account belongs to another region; see Location.")
    static let nameAccepted = "1 to 63 of a-z, 0-9, _ and -"
    private static let regionsMax: Int = 64
    private static let addressesMax: Int = 8

    /// This node's region.
    let own: String
    private(set) var regions: [Region] = []
    /// Indexes into `regions`, by account name or by a pattern that ends in `*`.
    private var indexes: [String: Int] = [:]

    /// Errors: `FileFaults`, with the line of each error.
    init(path: String, own: String) throws(FileFaults) {
        self.own = own
        let (root, faults) = (try ConfigurationFile(path: path).root, FaultList(file: path))
        if var file = TableReader(root, "", faults) {
            if let value = file.value("regions"), var table = file.table("regions", value) {
                let entries = table.all()
                if entries.count > Self.regionsMax {
                    table.fault("", "accepted: at most \(Self.regionsMax) regions")
                }
                for entry in entries.prefix(Self.regionsMax) {
                    if let region = table.table(entry.key, entry.value) { read(entry.key, region) }
                }
            }
            if !regions.contains(where: { $0.name == own }) {
                file.fault("regions.\(own)", "missing: the directory must list this node's region")
            }
            file.finish()
        }
        try faults.finish()
    }

    static func isName(_ text: String) -> Bool {
        1...63 ~= text.utf8.count
            && text.utf8.allSatisfy("abcdefghijklmnopqrstuvwxyz0123456789_-".utf8.contains)
    }

    /// The region of an account, if it is not this one. A name wins over a pattern, and a longer pattern over
    /// a shorter one. Unlisted accounts and runs without an account belong to every region.
    func foreignRegion(of account: String) -> Region? {
        guard !account.isEmpty else { return nil }
        var index = indexes[account]
        for length in (0...account.count).reversed() where index == nil {
            index = indexes[String(account.prefix(length)) + "*"]
        }
        return index.flatMap { regions[$0].name == own ? nil : regions[$0] }
    }

    /// Why this region must not serve an account. Nil if it may.
    func refusal(of account: String) -> String? {
        foreignRegion(of: account).map {
            "account \(account.debugDescription) belongs to region \($0.name), and this is region \(own)"
        }
    }

    /// The response to a request for another region's account.
    func redirect(for account: String) -> APIError? {
        guard let region = foreignRegion(of: account), let reason = refusal(of: account) else { return nil }
        var fault = APIError(307, "wrong_region", reason, hint: "send the request to \(region.addresses[0])")
        fault.redirectBase = region.addresses[0]
        return fault
    }

    private mutating func read(_ name: String, _ source: TableReader) {
        var (table, region) = (source, Region(name: name))
        if !Self.isName(name) { table.fault("", "accepted: a region name of \(Self.nameAccepted)") }
        let addresses = table.list("api")
        if addresses.isEmpty || addresses.count > Self.addressesMax {
            table.fault("api", "accepted: 1 to \(Self.addressesMax) URLs")
        }
        for value in addresses {
            guard let url = value.string.flatMap({ try? WebURL($0) }), !url.hasCredentials, url.query == nil,
                url.fragment == nil
            else {
                table.fault("api", value, "accepted: an http or https URL without credentials or a query")
                continue
            }
            region.addresses.append(url.href.hasSuffix("/") ? String(url.href.dropLast()) : url.href)
        }
        regions.append(region)
        for value in table.list("accounts") {
            guard let pattern = value.string, !pattern.isEmpty, !pattern.dropLast().contains("*") else {
                table.fault("accounts", value, "accepted: an account name, or a prefix such as \"free-*\"")
                continue
            }
            if let other = indexes.updateValue(regions.count - 1, forKey: pattern), other != regions.count - 1
            {
                table.fault(
                    "accounts", value, "\(pattern.debugDescription) is also in region \(regions[other].name)")
            }
        }
        region.caFile = table.text("ca_file")
        region.clientCert = table.text("client_cert")
        region.clientKey = table.text("client_key")
        if (region.clientCert == nil) != (region.clientKey == nil) {
            table.fault("client_cert", "client_cert and client_key must be set together")
        }
        regions[regions.count - 1] = region
        table.finish()
    }
}
