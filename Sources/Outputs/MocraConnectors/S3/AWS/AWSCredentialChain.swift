internal import FoundationEssentials
internal import MocraConfiguration
internal import MocraFastPath

/// Gets credentials from the first source that is configured, in the order of the AWS SDKs.
struct AWSCredentialChain {
    private struct RoleCredentials: Decodable {
        enum CodingKeys: String, CodingKey {
            case accessKey = "AccessKeyId"
            case secretKey = "SecretAccessKey"
            case token = "Token"
            case expiration = "Expiration"
        }

        var accessKey: String
        var secretKey: String
        var token: String?
        var expiration: String?
    }

    private static let metadataTimeoutMs = 5_000
    /// The agents of ECS and of EKS Pod Identity.
    private static let containerHosts = ["169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"]

    let environment: AWSEnvironment
    /// Whether a profile was chosen for this client, which overrides the variables.
    let prefersProfile: Bool
    let region: String
    let fetcher: Fetcher

    /// The keys in the variables, which cannot change while the process runs.
    var fixed: AWSCredentials? { prefersProfile ? nil : variableKeys }

    func load() async throws(AWSError) -> AWSCredentials {
        if let fixed { return fixed }
        if !prefersProfile, let path = environment["AWS_WEB_IDENTITY_TOKEN_FILE"] {
            guard let role = environment["AWS_ROLE_ARN"] else {
                throw AWSError("AWS_WEB_IDENTITY_TOKEN_FILE requires AWS_ROLE_ARN")
            }
            return try await webIdentity(path, role: role, session: environment["AWS_ROLE_SESSION_NAME"])
        }
        if let credentials = try await profile(environment.profileName, environment.profile, depth: 0) {
            return credentials
        }
        if let credentials = try await container() { return credentials }
        let isEnabled = environment["AWS_EC2_METADATA_DISABLED"]?.lowercased() == "false"
        if isEnabled || metadataEndpoint != nil, let credentials = try await instance() { return credentials }
        throw AWSError(
            "no AWS credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or"
                + " AWS_EC2_METADATA_DISABLED=false for an instance role")
    }

    private var variableKeys: AWSCredentials? {
        guard let key = environment["AWS_ACCESS_KEY_ID"], let secret = environment["AWS_SECRET_ACCESS_KEY"]
        else { return nil }
        return AWSCredentials(
            accessKey: key, secretKey: secret, sessionToken: environment["AWS_SESSION_TOKEN"])
    }

    // MARK: Profiles

    private func profile(_ name: String, _ keys: AWSEnvironment.Profile, depth: Int) async throws(AWSError)
        -> AWSCredentials?
    {
        var own: AWSCredentials?
        if let key = keys["aws_access_key_id"], let secret = keys["aws_secret_access_key"] {
            own = AWSCredentials(accessKey: key, secretKey: secret, sessionToken: keys["aws_session_token"])
        }
        guard let role = keys["role_arn"], own == nil || depth == 0 else {
            let other = ["credential_process", "sso_session", "sso_start_url"].first { keys[$0] != nil }
            guard own == nil, let other else { return own }
            throw AWSError(
                "profile \(name) uses \(other), which is not supported: use keys or a role")
        }
        let session = keys["role_session_name"]
        if let path = keys["web_identity_token_file"] {
            return try await webIdentity(path, role: role, session: session)
        }
        var source: AWSCredentials?
        switch (keys["source_profile"], keys["credential_source"]) {
        case (name, _): source = own
        case (let other?, _) where depth < 8:
            source = try await profile(other, try environment.profile(named: other), depth: depth + 1)
        case (nil, "Environment"): source = variableKeys
        case (nil, "EcsContainer"): source = try await container()
        case (nil, "Ec2InstanceMetadata"): source = try await instance()
        default: break
        }
        guard let source else {
            throw AWSError("profile \(name) has a role_arn, but no source of credentials to assume it with")
        }
        var parameters = ["Action": "AssumeRole"]
        parameters["ExternalId"] = keys["external_id"]
        parameters["DurationSeconds"] = keys["duration_seconds"]
        return try await assume(role, session: session, parameters, signedBy: source)
    }

    // MARK: STS

    private func webIdentity(_ path: String, role: String, session: String?) async throws(AWSError)
        -> AWSCredentials
    {
        let parameters = [
            "Action": "AssumeRoleWithWebIdentity", "WebIdentityToken": try Self.token(in: path),
        ]
        return try await assume(role, session: session, parameters, signedBy: nil)
    }

    private func assume(
        _ role: String, session: String?, _ parameters: [String: String], signedBy source: AWSCredentials?
    ) async throws(AWSError) -> AWSCredentials {
        let common = ["Version": "2011-06-15", "RoleArn": role, "RoleSessionName": session ?? "mocra"]
        let endpoint =
            try environment.endpoint(of: "STS")
            ?? AWSEnvironment.standardEndpoint(of: "sts", in: region, usesFIPS: environment.usesFIPS)
        var request = FetchRequest(
            try AWSEnvironment.url(endpoint, "the STS endpoint"), method: "POST",
            headers: [HeaderField("content-type", "application/x-www-form-urlencoded")],
            body: Array(AWSSigner.query(parameters.merging(common) { $1 }).utf8))
        if let source {
            let payload = ContentHash(bytes: request.body)
            AWSSigner(credentials: source, region: region, service: "sts")
                .sign(&request, payload: payload, at: .now())
        }
        let context = "cannot assume the role \(role)"
        let secrets = (source?.secrets ?? []) + [parameters["WebIdentityToken"] ?? ""]
        let document = XMLText(try await send(request, context, hiding: secrets).body)
        let found = RoleCredentials(
            accessKey: document.text("AccessKeyId") ?? "", secretKey: document.text("SecretAccessKey") ?? "",
            token: document.text("SessionToken"), expiration: document.text("Expiration"))
        return try Self.credentials(found, context)
    }

    // MARK: Metadata services

    private func container() async throws(AWSError) -> AWSCredentials? {
        let relative = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"]
        guard
            let text = relative.map({ "http://\(Self.containerHosts[0])\($0)" })
                ?? environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"]
        else { return nil }
        let url = try AWSEnvironment.url(text, "the container credentials URI")
        let host = String(url.host)
        let isLoopback =
            host == "localhost" || host == "[::1]" || host.hasPrefix("127.") && InternetAddress(host) != nil
        guard url.isSecure || isLoopback || Self.containerHosts.contains(host) else {
            throw AWSError(
                "the container credentials URI must use https, or name loopback or the container agent")
        }
        var token = environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
        if let path = environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] {
            token = try Self.token(in: path)
        }
        let request = FetchRequest(url, headers: token.map { [HeaderField("Authorization", $0)] } ?? [])
        let context = "cannot get the container's credentials"
        return try Self.credentials(try await metadata(request, context), context)
    }

    private var metadataEndpoint: String? {
        environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"]
            ?? environment.profile["ec2_metadata_service_endpoint"]
    }

    /// Asks the instance metadata service, version 2. Nil if that is disabled.
    private func instance() async throws(AWSError) -> AWSCredentials? {
        guard environment["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true" else { return nil }
        let (what, context) = ("the instance metadata endpoint", "cannot get the instance's credentials")
        let base =
            try AWSEnvironment.url(metadataEndpoint ?? "http://169.254.169.254", what).origin + "/latest"
        var request = FetchRequest(
            try AWSEnvironment.url(base + "/api/token", what), method: "PUT",
            headers: [HeaderField("x-aws-ec2-metadata-token-ttl-seconds", "60")])
        let token = try await metadata(request, context).text
        let roles = base + "/meta-data/iam/security-credentials/"
        request = FetchRequest(
            try AWSEnvironment.url(roles, what), headers: [HeaderField("x-aws-ec2-metadata-token", token)])
        let role = try await metadata(request, context).text.prefix { !$0.isWhitespace }
        request.url = try AWSEnvironment.url(roles + role, what)
        return try Self.credentials(try await metadata(request, context), context)
    }

    private func metadata(_ request: FetchRequest, _ context: String) async throws(AWSError)
        -> FetchedResponse
    {
        var request = request
        (request.proxy, request.timeoutMs) = (.direct, Self.metadataTimeoutMs)
        return try await send(request, context, hiding: request.headers.map(\.value))
    }

    // MARK: Helpers

    private func send(_ request: FetchRequest, _ context: String, hiding secrets: [String])
        async throws(AWSError) -> FetchedResponse
    {
        let response: FetchedResponse
        do throws(FetchError) {
            response = try await fetcher.response(for: request)
        } catch {
            throw AWSError(error).prefixed(context)
        }
        guard response.status == 200 else { throw AWSError(response, hiding: secrets).prefixed(context) }
        return response
    }

    private static func credentials(_ response: FetchedResponse, _ context: String) throws(AWSError)
        -> AWSCredentials
    {
        try credentials(try? JSONDecoder().decode(RoleCredentials.self, from: Data(response.body)), context)
    }

    private static func credentials(_ found: RoleCredentials?, _ context: String) throws(AWSError)
        -> AWSCredentials
    {
        guard let found, !found.accessKey.isEmpty, !found.secretKey.isEmpty else {
            throw AWSError("\(context): the response has no credentials")
        }
        // Credentials whose expiry cannot be read are reloaded like those from a file.
        let expiry = found.expiration.flatMap {
            WallClockInstant(archived: $0.replacing("+00:00", with: "Z"))
        }
        return AWSCredentials(
            accessKey: found.accessKey, secretKey: found.secretKey, sessionToken: found.token,
            expiresAt: expiry)
    }

    private static func token(in path: String) throws(AWSError) -> String {
        do throws(TextFileError) {
            return String(try TextFile(path: path).secret()[...].trimmed)
        } catch {
            throw AWSError(error.description)
        }
    }
}
