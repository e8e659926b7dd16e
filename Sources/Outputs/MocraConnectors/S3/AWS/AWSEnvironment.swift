internal import FoundationEssentials
internal import MocraConfiguration
internal import MocraFastPath

/// The standard `AWS_*` variables, and the profiles in the shared `config` and `credentials` files.
struct AWSEnvironment: Sendable {
    typealias Profile = [String: String]

    /// The sections of the files by name.
    private struct Sections {
        var profiles: [String: Profile] = [:]
        var services: [String: Profile] = [:]
    }

    /// The domains of AWS's partitions, by the prefix of their regions. All other regions use amazonaws.com.
    private static let domains: KeyValuePairs<String, String> = [
        "cn-": "amazonaws.com.cn", "eusc-": "amazonaws.eu", "eu-isoe-": "cloud.adc-e.uk",
        "us-iso-": "c2s.ic.gov", "us-isob-": "sc2s.sgov.gov", "us-isof-": "csp.hci.ic.gov",
    ]

    let profileName: String
    let profile: Profile
    private let variables = ProcessInfo.processInfo.environment
    private let sections: Sections

    /// - Parameter name: Overrides `AWS_PROFILE`.
    init(profile name: String?) throws(AWSError) {
        let variables = variables.filter { !$0.value.isEmpty }
        let files = [("AWS_CONFIG_FILE", "config"), ("AWS_SHARED_CREDENTIALS_FILE", "credentials")]
        var sections = Sections()
        for (variable, file) in files {
            guard let path = variables[variable] ?? variables["HOME"].map({ "\($0)/.aws/\(file)" }) else {
                continue
            }
            do throws(TextFileError) {
                Self.read(try TextFile(path: path), isConfig: file == "config", into: &sections)
            } catch {
                // A service account often has a home directory that it cannot read.
                if !error.isMissing, variables[variable] != nil { throw AWSError(error.description) }
            }
        }
        let named = name ?? variables["AWS_PROFILE"]
        profileName = named ?? "default"
        profile = sections.profiles[profileName] ?? [:]
        self.sections = sections
        if let named, named != "default" { _ = try self.profile(named: named) }
    }

    /// Nil for a variable that is unset or empty.
    subscript(variable: String) -> String? { variables[variable].flatMap { $0.isEmpty ? nil : $0 } }

    var region: String? { self["AWS_REGION"] ?? self["AWS_DEFAULT_REGION"] ?? profile["region"] }
    var caFile: String? { self["AWS_CA_BUNDLE"] ?? profile["ca_bundle"] }
    var usesFIPS: Bool { isOn("use_fips_endpoint") }

    /// The endpoint that replaces AWS's own for a service, such as `S3`, in the order of the AWS SDKs.
    func endpoint(of service: String) throws(AWSError) -> String? {
        guard !isOn("ignore_configured_endpoint_urls") else { return nil }
        if let url = self["AWS_ENDPOINT_URL_\(service)"] ?? self["AWS_ENDPOINT_URL"] { return url }
        guard let name = profile["services"] else { return profile["endpoint_url"] }
        guard let services = sections.services[name] else {
            throw AWSError("the AWS config file has no services section \(name.debugDescription)")
        }
        return services["\(service.lowercased()).endpoint_url"] ?? profile["endpoint_url"]
    }

    func profile(named name: String) throws(AWSError) -> Profile {
        guard let profile = sections.profiles[name] else {
            throw AWSError("the AWS config and credentials files have no profile \(name.debugDescription)")
        }
        return profile
    }

    static func isRegion(_ text: String) -> Bool {
        (1...63).contains(text.utf8.count)
            && text.utf8.allSatisfy { ASCII.isLetter($0) || ASCII.isDigit($0) || "-_".utf8.contains($0) }
    }

    /// The URL of AWS's own endpoint.
    static func standardEndpoint(of service: String, in region: String, usesFIPS: Bool) -> String {
        let domain = domains.first { region.hasPrefix($0.key) }?.value ?? "amazonaws.com"
        // In GovCloud, the usual endpoint of STS is the FIPS one.
        let hasSuffix = usesFIPS && !(service == "sts" && region.hasPrefix("us-gov-"))
        return "https://\(service)\(hasSuffix ? "-fips" : "").\(region).\(domain)"
    }

    /// Parses an endpoint. The error does not quote it, since it may contain a password.
    static func url(_ text: String, _ what: String) throws(AWSError) -> WebURL {
        guard let url = try? WebURL(text), !url.hasCredentials else {
            throw AWSError("\(what) must be an http or https URL without credentials")
        }
        return url
    }

    /// Whether a Boolean setting is true. Its `AWS_*` variable overrides the profile's key.
    private func isOn(_ key: String) -> Bool {
        (self["AWS_" + key.uppercased()] ?? profile[key])?.lowercased() == "true"
    }

    /// Reads an INI file. The indented keys below `s3 =` become `s3.KEY`.
    private static func read(_ file: TextFile, isConfig: Bool, into sections: inout Sections) {
        var section: (kind: WritableKeyPath<Sections, [String: Profile]>, name: String)?
        var parent: String?
        for line in file.entries {
            let text = line.withoutComment
            if text.hasPrefix(";") { continue }
            if text.hasPrefix("["), let end = text.firstIndex(of: "]") {
                let title = text[..<end].dropFirst().trimmed
                (section, parent) = (nil, nil)
                if !isConfig || title == "default" {
                    section = (\.profiles, String(title))
                } else if title.hasPrefix("profile ") {
                    section = (\.profiles, String(title.trimmingPrefix("profile ").trimmed))
                } else if title.hasPrefix("services ") {
                    section = (\.services, String(title.trimmingPrefix("services ").trimmed))
                }
                if let section, sections[keyPath: section.kind][section.name] == nil {
                    sections[keyPath: section.kind][section.name] = [:]
                }
            } else if let section, let sign = text.firstIndex(of: "=") {
                let (key, value) = (text[..<sign].trimmed.lowercased(), text[sign...].dropFirst().trimmed)
                if line.text.first?.isWhitespace != true { parent = nil }
                if value.isEmpty {
                    parent = parent ?? key
                } else {
                    let path = parent.map { "\($0).\(key)" } ?? key
                    sections[keyPath: section.kind][section.name]?[path] = String(value)
                }
            }
        }
    }
}
