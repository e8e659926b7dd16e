// Compares the CPU time of the interoperable MessagePack mode with that of Foundation's JSON.
//   swift run -c release compare-codable [ROUNDS]
import FoundationEssentials
import Glibc
import MocraMessagingFoundation

// No property has a default value, because a synthesized decoder would evaluate it on every call.
struct Seller: Codable, Equatable {
    var name: String
    var country: String
    var rating: Double
}

struct Product: Codable, Equatable {
    var id: Int
    var title: String
    var sku: String
    var priceCents: Int
    var weightKg: Double
    var isInStock: Bool
    var subtitle: String?
    var pages: Int?
    var tags: [String]
    var seller: Seller
    var updated: Date
}

/// Mostly values that Foundation itself formats and parses, for both codecs.
struct Payment: Codable, Equatable {
    var id: UUID
    var receipt: URL
    var amount: Decimal
    var currency: String
    var paid: Date
    var signature: Data
}

struct Upload: Codable, Equatable {
    var name: String
    var content: Data
}

/// The thread's CPU time for one call, in microseconds.
func measure(calls: Int, _ body: () throws -> Void) rethrows -> Double {
    func now() -> Double {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return Double(time.tv_sec) * 1e6 + Double(time.tv_nsec) / 1e3
    }
    let start = now()
    for _ in 0..<calls { try body() }
    return (now() - start) / Double(calls)
}

func compare(_ name: String, rounds: Int, calls: Int, ours: () throws -> Void, json: () throws -> Void) throws
{
    // The first round is a warm-up.
    let times = try (0...rounds).map { _ in
        (ours: try measure(calls: calls, ours), json: try measure(calls: calls, json))
    }.dropFirst()
    let ratios = times.map { $0.ours / $0.json }.sorted()
    func text(_ number: Double) -> String { "\((number * 1000).rounded() / 1000)" }
    func median(_ numbers: [Double]) -> String { text(numbers.sorted()[numbers.count / 2]) }
    print(
        "| \(name) | \(median(times.map(\.ours))) | \(median(times.map(\.json)))",
        "| \(median(ratios)) (\(text(ratios[0]))–\(text(ratios[rounds - 1]))) |")
}

func compare<Value: Codable & Equatable>(_ name: String, _ value: Value, rounds: Int, calls: Int) throws {
    let (encoder, decoder) = (MessagePackEncoder(.interoperable), MessagePackDecoder(.interoperable))
    let (jsonEncoder, jsonDecoder) = (JSONEncoder(), JSONDecoder())
    let (bytes, json) = (try encoder.encode(value), try jsonEncoder.encode(value))
    let copies = [
        try decoder.decode(Value.self, from: bytes), try jsonDecoder.decode(Value.self, from: json),
    ]
    precondition(copies == [value, value], "\(name) did not survive a round trip")
    try compare(
        "\(name), encode", rounds: rounds, calls: calls, ours: { _ = try encoder.encode(value) },
        json: { _ = try jsonEncoder.encode(value) })
    try compare(
        "\(name), decode", rounds: rounds, calls: calls,
        ours: { _ = try decoder.decode(Value.self, from: bytes) },
        json: { _ = try jsonDecoder.decode(Value.self, from: json) })
}

guard let rounds = Int(CommandLine.arguments.dropFirst().first ?? "15"), rounds > 0 else {
    print("usage: compare-codable [ROUNDS]")
    exit(2)
}
let date = Date(timeIntervalSince1970: 1_760_000_000.25)
let product = Product(
    id: 48_151_623, title: "A Field Guide to the Birds of the North Sea", sku: "BK-2291-07",
    priceCents: 2_495, weightKg: 0.62, isInStock: true, pages: 384,
    tags: ["birds", "nature", "reference", "paperback"],
    seller: Seller(name: "Harbour Books", country: "NL", rating: 4.6), updated: date)
let payment = Payment(
    id: UUID(), receipt: URL(string: "https://shop.example/receipts/48151623?lang=en")!,
    amount: Decimal(string: "1249.95")!, currency: "EUR", paid: date, signature: Data(0..<32))
let noise = (0..<1 << 17).map { _ in UInt64.random(in: 0 ... .max) }
let upload = Upload(name: "scan.tiff", content: noise.withUnsafeBytes { Data($0) })

print("| Work | MessagePack, µs | JSON, µs | Ratio |\n|---|---|---|---|")
try compare("Product", product, rounds: rounds, calls: 500)
try compare("100 products", [Product](repeating: product, count: 100), rounds: rounds, calls: 5)
try compare("Payment", payment, rounds: rounds, calls: 500)
try compare("1 MiB of Data", upload, rounds: rounds, calls: 5)
