import MocraFastPath
import TestSupport
import Testing

@testable import MocraSinks

@Suite(.timeLimit(.minutes(5)))
struct TarFileTests {
    private func sample(_ number: Int, in directory: TemporaryDirectory) async throws -> TarSample {
        let name = FileName(try WebURL("http://a.test/\(number).png"), type: nil, disposition: nil)
        let writer = FileWriter(in: directory.path, name: name, defersPublishing: true)
        let file = try await writer.finish(with: [UInt8](repeating: 7, count: 300 * number + 1))
        let sample = TarSample(file, identity: "\(number)") { _ in }
        return try #require(sample)
    }

    @Test(arguments: [0, 511, 512, (1 << 33) - 1, 1 << 33, 1 << 50])
    func `a tar header keeps its size, also beyond eleven octal digits`(size: Int) {
        let header = TarHeader(name: "a.png", size: size)
        #expect(TarHeader(header.block(modifiedAt: 1_790_000_000)) == header)
    }

    @Test func `a scan of a damaged shard ends after a whole sample, or refuses the file`() async throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("a.tar")
        let shard = try TarFile(path: path, .replacing)
        var ends = [0]
        for number in 0..<5 {
            _ = try shard.append(try await sample(number, in: directory))
            ends.append(shard.byteCount)
        }
        try shard.commit(isDurable: false)
        let whole = try readBytes(path)
        var random = SeededRandom(seed: 1)
        var found: Set<Int> = []
        for round in 0..<300 {
            var bytes = whole
            let place = Int.random(in: 0..<shard.byteCount, using: &random)
            if round.isMultiple(of: 2) {
                bytes.removeLast(bytes.count - place)
            } else {
                bytes[place] ^= UInt8.random(in: 1...255, using: &random)
            }
            let file = try ExistingFile(try directory.write("damaged.tar", bytes))
            guard let end = try? TarScan(file, synced: 0).end else { continue }
            let intact = ends.last { $0 <= place } ?? 0
            #expect(ends.contains(end) && end <= bytes.count)
            #expect(end >= intact)
            found.insert(end)
        }
        #expect(found == Set(ends))
    }
}
