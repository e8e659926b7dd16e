import TestSupport
import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The lease file of a runtime")
struct LeaseFileTests {
    private let folder: TemporaryDirectory
    private let first = LeaseFile.Owner(high: 1)
    private let second = LeaseFile.Owner(high: 2)

    init() throws { folder = try TemporaryDirectory() }

    /// The file as the next process would find it after a kill.
    private func afterCrash(of name: String) throws -> LeaseFile {
        try DurableFile.save(folder.file(name + "+"), try #require(try SmallFile.load(folder.file(name))))
        return try LeaseFile(path: folder.file(name + "+"))
    }

    private func tasks(_ file: LeaseFile, _ owner: LeaseFile.Owner) -> [LeaseMark?] {
        file.remains(of: owner).marks.map(LeaseMark.init)
    }

    @Test func `a run's crash records of work in progress are kept until that run resumes`() throws {
        let file = try LeaseFile(path: folder.file("a"))
        var leases = [first, second].map { ModuleLeases(LeaseBoard(file, owner: $0)) }
        for task: UInt64 in 0..<200 { #expect(leases[0].take(.task(task)) != nil) }
        let slot = leases[1].take(.task(7))
        leases[1].give(back: try #require(slot))
        _ = leases[1].take(.task(8))

        let next = try withExtendedLifetime(leases) { try afterCrash(of: "a") }
        #expect(tasks(next, first) == (0..<200).map { .task($0) } && tasks(next, second) == [.task(8)])
        let epoch = next.remains(of: second).epoch
        var resumed = ModuleLeases(LeaseBoard(next, owner: first))
        _ = resumed.take(.task(300))

        let last = try withExtendedLifetime(resumed) { try afterCrash(of: "a+") }
        #expect(tasks(last, first) == [.task(300)] && tasks(last, second) == [.task(8)])
        #expect(last.remains(of: second).epoch == epoch && last.remains(of: first).epoch > epoch)
    }

    @Test func `a finished run frees its slots in the file that records work in progress`() throws {
        let file = try LeaseFile(path: folder.file("a"))
        for run: UInt64 in 1...1_000 {
            var leases = ModuleLeases(LeaseBoard(file, owner: .init(high: run)))
            #expect(leases.take(.task(run)) == 0)
        }
        #expect(try afterCrash(of: "a").remains(of: .init(high: 1_000)).epoch == 0)
    }

    @Test
    func `an earlier version's crash-recovery file is read with its records of work in progress`() throws {
        let board = LeaseBoard(try LeaseFile(path: folder.file("a")), owner: .init())
        board.set(try #require(board.newSlot()), LeaseMark.task(5).bytes)
        var bytes = try withExtendedLifetime(board) { try #require(try SmallFile.load(folder.file("a"))) }
        bytes.replaceSubrange(0..<8, with: [3, 0, 0, 0, 0, 0, 0, 0])
        bytes.replaceSubrange(120..<128, with: repeatElement(0, count: 8))
        try DurableFile.save(folder.file("b"), bytes)
        for file in [try LeaseFile(path: folder.file("b")), try afterCrash(of: "b")] {
            #expect(file.remains(of: .init()).epoch == 3 && tasks(file, .init()) == [.task(5)])
        }
    }
}
