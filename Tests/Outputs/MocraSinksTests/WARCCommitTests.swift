import Foundation
import MocraFastPath
import Synchronization
import TestSupport
import Testing

@testable import MocraModel
@testable import MocraSinks

@Suite(.timeLimit(.minutes(5)))
struct WARCCommitTests {
    private func page(_ number: Int, _ encoder: ArchiveEncoder) -> EncodedPage {
        let page = ArchivedPage(
            url: "http://a.test/\(number)", date: WallClockInstant(milliseconds: 1_790_000_000_000),
            request: Array("GET /\(number) HTTP/1.1\r\n\r\n".utf8),
            responseHead: Array("HTTP/1.1 200 OK\r\n\r\n".utf8), body: Array("page \(number)".utf8))
        return encoder.encode(page, HashedResponse.all(of: [page])[0])
    }

    @Test func `a WARC file takes more pages during a commit, and a failed commit fails the later ones`()
        throws
    {
        let directory = try TemporaryDirectory()
        let path = directory.file("a.warc")
        let encoder = ArchiveEncoder(isCompressed: false)
        var files = try WARCFiles(path: path, appending: false, .init())
        let (entered, released) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let results = Mutex<[SinkError?]>([])
        let record: @Sendable (IndexCheckpoint?) -> SinkError? = { _ in
            entered.signal()
            released.wait()
            return .diskFull(path: path)
        }
        for number in 0..<3 {
            try files.append(page(number, encoder), from: encoder)
            try files.startCommit(isDurable: true, record: number == 0 ? record : nil) { failure in
                results.withLock { $0.append(failure) }
            }
            if number == 0 { entered.wait() }
        }
        let written: Int = try readText(path).ranges(of: "WARC-Type: response").count
        let ended: Int = results.withLock { $0.count }
        released.signal()
        #expect(throws: SinkError.diskFull(path: path)) { try files.close() }
        #expect(written == 3)
        #expect(ended == 0)
        let all: [SinkError?] = results.withLock { $0 }
        #expect(all == Array(repeating: SinkError.diskFull(path: path), count: 3))
        #expect(try readText(directory.file("a.cdxj")).split(separator: "\n").count == 1)
    }

    @Test func `more frames than one system call takes are written in order, with their digest`() throws {
        let directory = try TemporaryDirectory()
        let file = try JSONLinesFile(path: directory.file("a"), appending: false, takesFrames: true)
        let frames: [[UInt8]] = (0..<200).map { [UInt8](repeating: UInt8($0), count: $0 % 90) }
        _ = try file.endDigest()
        try file.write(frames: frames)
        #expect(try readBytes(file.path) == Array(frames.joined()))
        #expect(try file.endDigest() == ExistingFile(file.path).digest())
    }
}
