internal import MocraConfiguration

extension SinkType {
    /// A program that uses these types can also name `s3://` URLs for saved files and seed lists.
    static let s3Types: [SinkType] = {
        RemoteFiles.register(S3FileStore(), scheme: "s3")
        KeyProviders.register(AWSKeyProvider(), name: "aws-kms")
        return [SinkType("s3", schemes: ["s3"]) { S3SinkFactory(&$0) }]
    }()
}

private struct S3SinkFactory: UploadingSinkFactory {
    /// Nil after a configuration error.
    private var destination: S3Destination?

    var format: String { destination?.format.rawValue ?? "" }
    var target: String { destination?.target ?? "" }

    init(_ settings: inout ComponentSettings) {
        let url = settings.requiredString("url")
        let (endpoint, region) = (settings.string("endpoint"), settings.string("region"))
        let (caFile, profile) = (settings.string("ca_file"), settings.string("profile"))
        let usesPathStyle = settings.boolean("path_style")
        let timeoutMs = settings.integer("timeout_ms", in: S3Location.timeoutsMs)
        let retryBaseMs = settings.integer("retry_base_ms", in: S3Location.timeoutsMs)
        let retryMaxMs = settings.integer("retry_max_ms", in: S3Location.timeoutsMs)
        if retryMaxMs ?? .max < retryBaseMs ?? 0 {
            settings.reject("retry_max_ms", "accepted: at least retry_base_ms")
        }
        let rotateMs = settings.integer("rotate_ms", in: S3Location.partAgesMs)
        let rotateBytes = settings.partSize(
            "rotate_bytes", in: S3Location.partSizes, accepted: S3Location.acceptedSizes)
        if let endpoint, (try? AWSEnvironment.url(endpoint, "")) == nil {
            settings.reject("endpoint", "accepted: an http or https URL without credentials")
        }
        if let region, !AWSEnvironment.isRegion(region) {
            settings.reject("region", "accepted: a name such as \"eu-west-1\"")
        }
        do throws(AWSError) {
            var location = try S3Location(url)
            let own = location.connection
            location.connection = S3Location.Connection(
                endpoint: endpoint ?? own.endpoint, region: region ?? own.region,
                usesPathStyle: usesPathStyle ?? own.usesPathStyle, caFile: caFile ?? own.caFile,
                profile: profile ?? own.profile, timeoutMs: timeoutMs ?? own.timeoutMs,
                retryBaseMs: retryBaseMs ?? own.retryBaseMs, retryMaxMs: retryMaxMs ?? own.retryMaxMs)
            location.rotateBytes = rotateBytes ?? location.rotateBytes
            location.rotateMs = rotateMs ?? location.rotateMs
            destination = try S3Destination(location)
        } catch {
            settings.reject("url", error.message)
        }
    }

    func makeSink(for context: SinkContext) throws -> any Sink {
        guard let destination else { preconditionFailure("an invalid sink is never opened") }
        if context.isResuming, let directory = context.directory {
            try SpoolDirectory.requireNoAbandonedParts(in: directory, targets: context.uploadTargets)
        }
        warnOfSimilarColumns(destination, context)
        let uploader = try PartUploader(destination, context)
        if destination.format == .tar { return S3TarSink(uploader, context) }
        return destination.format == .warc ? S3ArchiveSink(uploader, context) : S3ItemSink(uploader, context)
    }

    private func warnOfSimilarColumns(_ destination: S3Destination, _ context: SinkContext) {
        guard [.csv, .parquet].contains(destination.format), let names = CSVTable(context.columns).names,
            let warning = CrawlWarning.similarColumns(names, in: destination.target)
        else { return }
        context.onWarning("\(warning.subject): \(warning.cause) (\(warning.example)): \(warning.remedy)")
    }

    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        guard var location = destination?.location else { return nil }
        location.connection.timeoutMs = max(1, check.timeoutMs / 2)
        let common = String(location.key.prefix { $0 != "{" })
        var client: S3Client?
        var failure: AWSError?
        do throws(AWSError) {
            let opened = try S3Client(location, retryMs: 0)
            client = opened
            try await S3Objects(client: opened).checkWritable(common + "check")
        } catch {
            // A policy may allow only the prefixes that the placeholders stand for.
            let hasPrefixes = location.key.dropFirst(common.count).contains("/")
            if error.code != "AccessDenied" || !hasPrefixes { failure = error }
        }
        await client?.close()
        return failure.map { "\(location.place): \($0.message)" }
    }
}
