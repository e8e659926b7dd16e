import Foundation
import MocraFastPath
import Synchronization
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct EngineLastInputsTests {
    /// The module's inputs go to lane 0, and this host's page ends on lane 1.
    private static let url =
        (0...).lazy.map { "h\($0).test" }
        .first { KeyLayout.lane(ofHost: $0[...], count: 2) == 1 }.map { "http://\($0)/" } ?? ""
    private static let events = Mutex<[String]>([])

    /// A part whose decoding gives an input that has started already the time to finish.
    private struct SlowPart: Codable {
        let number: Int

        init(_ number: Int) { self.number = number }

        init(from decoder: any Decoder) throws {
            number = try decoder.container(keyedBy: CodingKeys.self).decode(Int.self, forKey: .number)
            // tidy: allow sleep because the test shows that nothing happens meanwhile
            usleep(50_000)
            events.withLock { $0.append("decoded") }
        }
    }

    private struct TwoKeys: Module {
        static let name = "two_keys"
        var workflow: Workflow {
            Workflow {
                Start()
                Merge()
            }
        }
    }

    private struct Start: Node {
        static let key: NodeKey = "start"
        func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
            [try Request(url)]
        }
        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            // tidy: allow sleep because it only makes it likelier that the page is the last work to end
            try await Task.sleep(for: .milliseconds(20))
            var output = NodeOutput()
            for number in 0..<2 { output.join(Merge.self, SlowPart(number), key: "\(number)") }
            return output
        }
    }

    private struct Merge: JoiningNode {
        typealias Part = SlowPart
        static let key: NodeKey = "merge"
        static let opens = JoinRule.end
        func generate(_ input: Joined<SlowPart>, _ context: GenerateContext) async throws -> [Request] {
            events.withLock { $0.append("started") }
            return []
        }
        func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
            NodeOutput()
        }
    }

    /// Otherwise the first could finish, and complete the run, before the second counts as outstanding.
    @Test func `none of a run's last inputs starts before all of them exist`() async throws {
        let engine = try Engine(configuration: quickConfiguration())
        try engine.register(TwoKeys())
        _ = try await engine.run(
            RunOptions(), downloader: FakeDownloader(FakeSite([Self.url: .page()]), lanes: 2), store: nil)
        #expect(Self.events.withLock { $0 } == ["decoded", "decoded", "started", "started"])
    }
}
