// Runs the examples of docs/messagepack.md.
import Foundation
import MocraMessagingFoundation
import TestSupport
import Testing

@Suite("Guides: MessagePack")
struct MessagePackGuideTests {
    @Test("the MessagePack guide's examples give the expected results")
    func theExamplesWork() throws {
        struct Order: Codable, Equatable {
            var id: UUID
            var placed: Date
            var total: Decimal
        }
        let order = Order(id: UUID(), placed: .now, total: 25)
        let bytes = try MessagePackEncoder(.interoperable).encode(order)
        let copy = try MessagePackDecoder(.interoperable).decode(Order.self, from: bytes)
        #expect(copy == order)

        var encoder = MessagePackEncoder(.interoperable(uuids: .binary))
        encoder.writesStructsAsArrays = true
        let compact = try encoder.encode(order)
        #expect(compact.starts(with: [0x93, 0xc4, 16]))
    }

    @Test("the MessagePack guide's examples match the code that is tested")
    func theExamplesMatchTheCodeAbove() throws {
        let code = try String(contentsOfFile: #filePath, encoding: .utf8).replacing("\n        ", with: "\n")
        let page = try String(contentsOfFile: TestData.packageRoot + "/docs/messagepack.md", encoding: .utf8)
        let blocks = page.components(separatedBy: "```swift\n").dropFirst()
        #expect(blocks.count == 2)
        for paragraph in blocks.flatMap({ $0.components(separatedBy: "```")[0].split(separator: "\n\n") }) {
            #expect(code.contains(paragraph), "not compiled: \(paragraph)")
        }
    }
}
