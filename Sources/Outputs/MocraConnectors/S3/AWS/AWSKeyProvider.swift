internal import FoundationEssentials
internal import MocraConfiguration
internal import MocraFastPath

/// Wraps data keys with AWS KMS. The credentials are those of the S3 sink.
struct AWSKeyProvider: KeyProvider {
    private struct Call: Encodable {
        enum CodingKeys: String, CodingKey {
            case keyID = "KeyId"
            case plain = "Plaintext"
            case wrapped = "CiphertextBlob"
            case context = "EncryptionContext"
        }

        var keyID: String?
        var plain: Data?
        var wrapped: Data?
        /// Keeps other ciphertexts of the same key from passing as a data key.
        var context = ["purpose": "mocra data key"]
    }

    private struct Reply: Decodable {
        enum CodingKeys: String, CodingKey {
            case plain = "Plaintext"
            case wrapped = "CiphertextBlob"
            case code = "__type"
            case message
        }

        var plain: Data?
        var wrapped: Data?
        var code: String?
        var message: String?
    }

    private static let timeoutMs = 10_000
    private static let attemptsMax = 3

    func wrap(_ key: DataKey, _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        let name = settings.kmsKeyID ?? ""
        return try send("Encrypt", Call(keyID: name, plain: Data(key.bytes)), for: name)
    }

    func unwrap(_ wrapped: [UInt8], _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        let name = settings.kmsKeyID ?? ""
        // Manual rotation moves an alias to a new key. Without a KeyId, KMS uses the ciphertext's own key.
        let isAlias = name.hasPrefix("alias/") || name.hasPrefix("arn:") && name.contains(":alias/")
        return try send("Decrypt", Call(keyID: isAlias ? nil : name, wrapped: Data(wrapped)), for: name)
    }

    private func send(_ action: String, _ call: Call, for keyName: String) throws(KeyError) -> [UInt8] {
        do throws(AWSError) {
            let environment = try AWSEnvironment(profile: nil)
            let arn = keyName.split(separator: ":", omittingEmptySubsequences: false)
            guard let region = arn.count > 5 && arn[0] == "arn" ? String(arn[3]) : environment.region,
                AWSEnvironment.isRegion(region)
            else { throw AWSError("set AWS_REGION, or name the key by its ARN") }
            let fetcher = try Self.makeFetcher(caFile: environment.caFile)
            return try BlockingCaller().wait { () async throws(AWSError) in
                var attempt = 1
                while true {
                    do throws(AWSError) {
                        let bytes = try await Self.attempt(action, call, region, environment, fetcher)
                        await fetcher.shutdown()
                        return bytes
                    } catch {
                        guard error.isTransient, attempt < Self.attemptsMax else {
                            await fetcher.shutdown()
                            throw error
                        }
                        try? await Task.sleep(for: .milliseconds(500 * attempt))
                        attempt += 1
                    }
                }
            }
        } catch {
            throw KeyError("AWS KMS: \(error.message)")
        }
    }

    private static func attempt(
        _ action: String, _ call: Call, _ region: String, _ environment: AWSEnvironment, _ fetcher: Fetcher
    ) async throws(AWSError) -> [UInt8] {
        let endpoint =
            try environment.endpoint(of: "KMS")
            ?? AWSEnvironment.standardEndpoint(of: "kms", in: region, usesFIPS: environment.usesFIPS)
        var request = FetchRequest(
            try AWSEnvironment.url(endpoint, "the KMS endpoint"), method: "POST",
            headers: [
                HeaderField("content-type", "application/x-amz-json-1.1"),
                HeaderField("x-amz-target", "TrentService.\(action)"),
            ], body: call.jsonLine)
        let chain = AWSCredentialChain(
            environment: environment, prefersProfile: false, region: region, fetcher: fetcher)
        let signer = AWSSigner(credentials: try await chain.load(), region: region, service: "kms")
        let payload = ContentHash(bytes: request.body)
        signer.sign(&request, payload: payload, at: .now())
        let response: FetchedResponse
        do throws(FetchError) {
            response = try await fetcher.response(for: request)
        } catch {
            throw AWSError(error)
        }
        let reply = try? JSONDecoder().decode(Reply.self, from: Data(response.body))
        if response.status == 200, let result = call.plain == nil ? reply?.plain : reply?.wrapped {
            return Array(result)
        }
        var text = [reply?.code, reply?.message].compactMap(\.self).joined(separator: ": ")
        for secret in signer.credentials.secrets + [call.plain?.base64EncodedString() ?? ""]
        where !secret.isEmpty {
            text = text.replacing(secret, with: Redaction.mask)
        }
        var error = AWSError(
            "status \(response.status)" + (text.isEmpty ? "" : ", \(HumanText.printable(text))"))
        error.isTransient = response.status >= 500 || reply?.code == "ThrottlingException"
        throw error
    }

    private static func makeFetcher(caFile: String?) throws(AWSError) -> Fetcher {
        var configuration = FetchConfiguration()
        // The operator chose the endpoint, and VPC endpoints have private addresses.
        (configuration.addressPolicy, configuration.usesSearchDomains) = (.any, true)
        configuration.caFile = caFile
        configuration.acceptEncoding = ""
        configuration.http2 = false
        (configuration.timeoutMs, configuration.receiveBuffers) = (timeoutMs, 128)
        do throws(FetchError) {
            configuration.proxy = try FetchProxy.fromEnvironment()
            return try Fetcher(configuration)
        } catch {
            throw AWSError(error.message)
        }
    }
}
