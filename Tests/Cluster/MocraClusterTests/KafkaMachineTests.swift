import MocraFastPath
import TestSupport
import Testing

@testable import MocraBrokers

struct KafkaMachineTests {
    /// The consumer changes at random points, and the next one gets only the committed offset and metadata.
    @Test(
        "no Kafka message is lost or repeated when its partition moves to another consumer",
        arguments: [3, 400])
    func noKafkaMessageIsLostWhenItsPartitionChangesConsumers(inFlightMax: Int) {
        var random = SeededRandom(seed: UInt64(inFlightMax))
        var done: Set<Int64> = []
        var checkpoint = OffsetCheckpoint(next: 0, pending: [])
        var repeats = 0
        while checkpoint.offset < 2_000 {
            var window = OffsetWindowMachine(checkpoint)
            var held: [Int64] = []
            for _ in 0..<Int.random(in: 1...900, using: &random) {
                if let offset = window.expected, offset < 2_000, held.count < inFlightMax,
                    random.next() % 4 > 0
                {
                    guard window.receive(offset) != .skip else { continue }
                    held.append(offset)
                    if done.contains(offset) { repeats += 1 }
                } else if let index = held.indices.randomElement(using: &random) {
                    done.insert(held[index])
                    window.acknowledge(held.remove(at: index))
                }
            }
            let last = window.checkpoint ?? checkpoint
            #expect(last.metadata.utf8.count <= 4_096)
            checkpoint = OffsetCheckpoint(offset: last.offset, metadata: last.metadata)
            #expect(checkpoint == last)
            #expect(checkpoint.lag(in: 0..<2_000) >= 2_000 - done.count)
        }
        #expect(done.count == 2_000)
        #expect(repeats == 0)
    }

    @Test(
        "the list of unacknowledged offsets is truncated to fit in Kafka's commit metadata",
        arguments: [1, 40, 1 << 40] as [Int64])
    func pendingOffsetsAreTruncatedToFitKafkaCommitMetadata(
        distance: Int64
    ) {
        let pending = (0..<3_000).map { 7 + $0 * distance }
        let checkpoint = OffsetCheckpoint(next: 7 + 3_000 * distance, pending: pending)
        #expect(checkpoint.metadata.utf8.count <= 4_096 && checkpoint.pending.count > 350)
        #expect(checkpoint.next == pending[checkpoint.pending.count])
        #expect(OffsetCheckpoint(offset: 7, metadata: checkpoint.metadata) == checkpoint)
    }

    @Test(
        "a Kafka consumer resumes at the committed offset if it cannot parse the commit's metadata",
        arguments: [
            "", "x", "mocra1", "mocra2 5 9", "mocra1 4 9", "mocra1 5 9 7", "mocra1 5 x 9", "mocra1 5 5",
            "mocra1d 5 0", "mocra1d 5 -1 9", "mocra1d 5 7vvvvvvvvvvvv",
        ])
    func foreignMetadataSkipsNothing(_ metadata: String) {
        #expect(OffsetCheckpoint(offset: 5, metadata: metadata) == OffsetCheckpoint(next: 5, pending: []))
    }

    @Test("corrupted Kafka commit metadata never changes the offset at which a consumer resumes")
    func damagedKafkaCommitMetadataNeverMovesTheResumeOffset() {
        var random = SeededRandom(seed: 1)
        let words = ["5", "6", "70", "-1", "", "x", "9223372036854775807", "99999999999999999999"]
        for _ in 0..<2_000 {
            let text = (0..<random.next() % 5).map { _ in words[Int(random.next() % 8)] }.joined(
                separator: " ")
            let checkpoint = OffsetCheckpoint(offset: 5, metadata: "mocra1 " + text)
            #expect(checkpoint.offset == 5 && (0...95).contains(checkpoint.lag(in: 0..<100)))
        }
    }

    @Test(arguments: [0, 1, 37, 1_599]) func kafkaOffsetCommitsFitTheBrokersMetadataSizeLimit(allowed: Int) {
        var (limit, now) = (CommitLimitMachine(), LoopInstant(nanoseconds: 0))
        var refusals: [Int] = []
        for commit in 0..<400 {
            let count = limit.pendingMax(at: now)
            #expect(count >= allowed / 2)
            if count > allowed {
                let isLowered = limit.refuse(count: count, at: now)
                #expect(isLowered)
                refusals.append(commit)
            } else {
                limit.accept(count: count)
            }
            if commit > 10 { #expect((allowed / 2...allowed).contains(limit.safeMax)) }
            now = now.advanced(byMs: 250)
        }
        let later = refusals.filter { $0 > 10 }
        #expect((10...20).contains(later.count))
    }

    @Test("a Kafka consumer's limit on commit metadata grows back after the broker refuses a commit")
    func theSizeLimitForKafkaOffsetCommitsGrowsBackAfterARefusal() {
        var limit = CommitLimitMachine()
        let start = LoopInstant(nanoseconds: 0)
        let results = [1, 0].map { limit.refuse(count: $0, at: start) }
        #expect(results == [true, false])
        let limits = [0, 5, 10, 55, 100_000].map { limit.pendingMax(at: start.advanced(byMs: $0 * 1_000)) }
        #expect(limits == [0, 1, 3, 1_600, 1_600])
        #expect(limit.safeMax == 0)
        for count in [9, 4] { limit.accept(count: count) }
        #expect(limit.safeMax == 9)
    }

    @Test func aTrailingKafkaTransactionMarkerDoesNotCountAsConsumerLag() {
        var window = OffsetWindowMachine(nil)
        _ = window.receive(0)
        window.reach(end: 2)
        #expect(window.checkpoint?.lag(in: 0..<2) == 1)
        window.acknowledge(0)
        #expect(window.checkpoint == OffsetCheckpoint(next: 2, pending: []))
    }

    @Test func aKafkaTaskTopicWithUnsafeRetentionSettingsGivesAWarning() {
        var plan = KafkaTopicPlan(.init("demo.task", purpose: .tasks), partitions: 1, replication: 3)
        #expect(plan.command.contains("unclean.leader.election.enable=false"))
        #expect(plan.warnings(settings: ["retention.ms": "604800000"], replicas: 3) == [])
        for (key, value) in [("retention.ms", "60000"), ("retention.ms", "-1"), ("retention.bytes", "9")] {
            #expect(plan.warnings(settings: [key: value], replicas: 3).count == 1)
        }
        plan.offsetsRetentionMs = 2_000_000_000
        #expect(plan.warnings(settings: ["retention.ms": "1000000000"], replicas: 3) == [])
    }

    @Test("Kafka topic checks give the command that creates the topic, and warn of unsafe settings")
    func theTopicPlanNamesWhatIsNeeded() {
        var plan = KafkaTopicPlan(.init("demo.task", purpose: .tasks), partitions: 12, replication: nil)
        plan.brokers = 5
        #expect(plan.command.contains("--topic demo.task --partitions 12 --replication-factor 3"))
        #expect(plan.warnings(partitions: 12, replicas: 3) == [])
        #expect(plan.warnings(partitions: 1, replicas: 1).count == 2)
        #expect(
            plan.warnings(settings: ["cleanup.policy": "compact", "min.insync.replicas": "1"], replicas: 3)
                == [
                    "cleanup.policy=compact can lose messages; set cleanup.policy=delete",
                    "min.insync.replicas=1 can lose messages; set min.insync.replicas=2",
                ])
    }
}
