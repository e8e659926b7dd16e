import MocraClient
import TestSupport
import Testing

@Suite("Client: HTTP/2 transfers", .timeLimit(.minutes(10)))
struct ClientHTTP2Tests {
    private func serve(_ behaviours: String...) async throws -> HTTP2Origin {
        try await onThread {
            let names = behaviours.map { $0 + ".localhost" }
            return try HTTP2Origin(certificate: TestCertificates.shared().certificate(for: names))
        }
    }

    @Test("window updates for an upload are no flood, but further ones are")
    func uploadCredit() async throws {
        let origin = try await serve("upload", "upload-flood")
        let client = try await makeTLSClient()
        #expect(try await client.post(origin.url("upload"), body: .bytes(noise(2_000_000))).text == "2000000")
        let error = try await failure { try await client.post(origin.url("upload-flood"), body: .text("a")) }
        #expect(error.code == "FLOOD")
        withExtendedLifetime(origin) {}
    }
}
