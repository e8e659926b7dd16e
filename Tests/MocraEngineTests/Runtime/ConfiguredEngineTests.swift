import MocraFastPath
import Testing

@testable import MocraConfiguration
@testable import MocraCore
@testable import MocraEngine

@Suite("How the engine uses its configuration")
struct ConfiguredEngineTests {
    @Test func `all configuration errors are reported at once`() throws {
        var configuration = EngineConfiguration()
        configuration.politeness.delayMs = -5
        configuration.frontier.maxDepth = -1
        configuration.download.fetch.timeoutMs = 0
        configuration.channel.capacity = 0
        let errors = configuration.validate()
        #expect(
            errors.map(\.key) == [
                "download_config.timeout", "politeness.delay_ms", "frontier.max_depth",
                "channel_config.capacity",
            ])
        #expect(errors[1].description == "politeness.delay_ms: found \"-5\", accepted: 0 to 3600000 ms")
        #expect(throws: EngineError.configuration(errors)) { try Engine(configuration: configuration) }
        #expect(EngineError.configuration(errors).description.split(separator: "\n").count == 4)
    }

    @Test
    func `the default User-Agent includes the contact URL, and a custom one is sent unchanged`() throws {
        var configuration = EngineConfiguration()
        #expect(configuration.download.effectiveUserAgent == "mocra/\(Engine.version)")
        try configuration.set("download_config.contact", "https://example.org/bot")
        #expect(
            configuration.download.effectiveUserAgent == "mocra/\(Engine.version) (+https://example.org/bot)")
        try configuration.set("download_config.user_agent", "Other/2.0 x")
        #expect(configuration.download.effectiveUserAgent == "Other/2.0 x")
        #expect(RunPoliteness.productToken(of: "Other/2.0 x") == "Other")
        #expect(RunPoliteness.productToken(of: "(none)") == "mocra")
    }

    /// RFC 9309 §2.2.1: the product token is part of the User-Agent header, and is case-insensitive.
    @Test("robots.txt groups match the User-Agent's product token, ignoring case")
    func theTokenOfTheUserAgentField() {
        let field = "ExampleBot/0.1 (https://www.example.com/bot.html)"
        let token = RunPoliteness.productToken(of: field)
        #expect(token == "ExampleBot")
        let file = Array("user-agent: EXAMPLEBOT\ndisallow: /x".utf8)
        let rules = RobotsRules.parse(file.span, productToken: token)
        #expect(!rules.allows("/x"))
    }

    @Test
    func `an Engine accepts a single-machine configuration written for the Rust version of mocra`() throws {
        let toml = """
            name = "demo"
            [cache]
            ttl = 3600
            backend = "local"
            [channel_config]
            minid_time = 0
            capacity = 1024
            queue_codec = "msgpack"
            """
        var layers = ConfigurationLayers()
        layers.read(try ConfigurationFile(name: "m", .toml, Array(toml.utf8)))
        layers.read(environment: [:])
        let found = try layers.finish()
        #expect(try Engine(configuration: found).configuration.warnings.count == 1)
        #expect(found.channel.broker == nil && !found.raft.isEnabled)
    }
}
