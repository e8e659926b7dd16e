// The types that perf/peers/msgspec_codec.py also declares. After a change, run
// scripts/generate-macro-samples.
internal import MocraFastPath

enum CodableSamples {
    struct Flat: Codable {
        var id: Int
        var sensor: String
        var value: Double
        var isValid: Bool
        var time: Int64
        var unit: String?
    }

    struct Customer: Codable {
        var name: String
        var email: String
        var country: String
    }

    struct Line: Codable {
        var sku: String
        var title: String
        var quantity: Int
        var price: Double
    }

    struct Nested: Codable {
        var id: Int
        var customer: Customer
        var note: String
        var tags: [String]
        var lines: [Line]
        var scores: [Int]
    }

    struct Floats: Codable {
        var id: Int
        var values: [Float]
    }

    static let flat = Flat(
        id: 48_151_623, sensor: "boiler-room-7", value: 71.25, isValid: true, time: 1_760_000_000_123,
        unit: "celsius")
    static let nested = Nested(
        id: 48_151_623,
        customer: Customer(name: "Harbour Books", email: "orders@harbour-books.example", country: "NL"),
        note: "Please leave the parcel with the neighbours if nobody is at home.",
        tags: ["birds", "nature", "reference", "paperback"],
        lines: (0..<5).map {
            Line(
                sku: "BK-2291-0\($0)", title: "A Field Guide to the Birds, volume \($0)", quantity: $0 + 1,
                price: 24.95)
        }, scores: (0..<16).map { $0 * 37 })
    static let floats = Floats(id: 1, values: (0..<768).map { Float($0) / 777 })
}
