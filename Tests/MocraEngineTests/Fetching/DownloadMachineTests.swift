import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// A store that answers range requests, and fails at random.
private struct Store {
    enum Fault: CaseIterable {
        case breaks, capsRange, sendsErrorPage, overloaded, unreachable, expires
        // Only these may cost the bytes so far.
        case changesFile, ignoresRange, sendsLongErrorPage, changesUnderItsTag
    }

    struct Response {
        var status: Int = 200
        var headers: [HeaderField] = []
        var body: [UInt8] = []
        var isOrderly: Bool = true
    }

    private static let noise: [UInt8] = {
        var random = RandomSource(seed: 1)
        return (0..<1 << 20).map { _ in UInt8(truncatingIfNeeded: random.next()) | 0x80 }
    }()

    var random: RandomSource
    /// A fair store never fails twice in a row, and never makes a download start again.
    let isFair: Bool
    private(set) var versions: [[UInt8]] = []
    private let statesLength: Bool
    private var tag: Int = 0
    private var hasFailed: Bool = false
    private var errorPages: Int = 0

    init(seed: UInt64, isFair: Bool) {
        random = RandomSource(seed: seed)
        self.isFair = isFair
        statesLength = Int.random(in: 0..<4, using: &random) > 0
        change(size: Int.random(in: 5_000..<700_000, using: &random))
    }

    /// Nil if the connection fails.
    mutating func respond(to request: FetchRequest) -> Response? {
        var start = CacheRules.value("range", request.headers).flatMap { Int($0.dropFirst(6).dropLast()) }
        let fault = nextFault(isFirst: start == nil)
        switch fault {
        case .unreachable: return nil
        case .overloaded: return Response(status: 503)
        case .expires: return Response(status: 403)
        case .ignoresRange: start = nil
        case .changesUnderItsTag: change(size: versions[versions.count - 1].count)
        case .changesFile:
            change(size: Int.random(in: 5_000..<700_000, using: &random))
            tag += 1
        default: break
        }
        if Bool.random(using: &random), CacheRules.value("if-range", request.headers) != "\"\(tag)\"" {
            start = nil
        }
        var response = whole(from: start, isCapped: fault == .capsRange)
        guard response.body.count > 4_000 || !isFair && !response.body.isEmpty else { return response }
        // Half of the failures come just before the end, where an error page fills the response.
        let count = response.body.count
        let lowest = Bool.random(using: &random) ? max(0, count - 1_500) : isFair ? 2_100 : 0
        let cut = Int.random(in: lowest..<count, using: &random)
        guard fault == .breaks || fault == .sendsErrorPage || fault == .sendsLongErrorPage else {
            return response
        }
        let pageBytes = fault == .breaks ? 0 : fault == .sendsErrorPage ? 2_000 : 60_000
        let page = [UInt8](repeating: UInt8(errorPages % 128), count: pageBytes)
        // Nothing can tell a first response that an error page fills from a sound one.
        response.body = Array((response.body[..<cut] + page).prefix(start == nil ? count - 1 : count))
        response.isOrderly = response.body.count == count
        return response
    }

    private mutating func whole(from start: Int?, isCapped: Bool) -> Response {
        let file = versions[versions.count - 1]
        var response = Response(headers: [HeaderField("ETag", "\"\(tag)\"")], body: file)
        guard let start else {
            if statesLength { response.headers.append(HeaderField("Content-Length", "\(file.count)")) }
            return response
        }
        guard start < file.count else { return Response(status: 416) }
        let isShort = isCapped || Bool.random(using: &random)
        let end =
            isShort ? min(file.count, start + Int.random(in: 64_000..<200_000, using: &random)) : file.count
        response.status = 206
        response.body = Array(file[start..<end])
        let length = statesLength ? "\(file.count)" : "*"
        response.headers.append(HeaderField("Content-Range", "bytes \(start)-\(end - 1)/\(length)"))
        return response
    }

    private mutating func nextFault(isFirst: Bool) -> Fault? {
        let faults = isFair ? Array(Fault.allCases.prefix(isFirst ? 3 : 6)) : Fault.allCases
        var fault =
            isFirst || Int.random(in: 0..<3, using: &random) > 0 ? faults.randomElement(using: &random) : nil
        if isFair, hasFailed || fault == .sendsErrorPage && errorPages == 3 { fault = nil }
        if fault == .sendsErrorPage || fault == .sendsLongErrorPage { errorPages += 1 }
        hasFailed = fault != nil
        return fault
    }

    private mutating func change(size: Int) {
        versions.append(Array(Self.noise[versions.count...].prefix(size)))
    }
}

@Suite("Download machine")
struct DownloadMachineTests {
    private typealias Refusal = DownloadMachine.Refusal

    private static let tag: HeaderField = HeaderField("ETag", "\"1\"")
    private static let queued: Refusal = Refusal(spent: 0, wasPrompt: false, isRetry: false)

    private static func request(_ target: String = "/file?0") throws -> FetchRequest {
        FetchRequest(try WebURL("http://store.test" + target))
    }

    /// A download that has broken after `bytes` of a megabyte.
    private static func broken(after bytes: Int) throws -> DownloadMachine {
        var machine = DownloadMachine(
            try request(), status: 200, headers: [tag, HeaderField("Content-Length", "1000000")],
            isSigned: true)
        let body = [UInt8](repeating: 1, count: bytes)
        _ = unsafe machine.received(body.span.bytes)
        _ = machine.ended(isOrderly: false)
        return machine
    }

    /// One attempt with its renewals. Nil if it has to start again, or fails.
    private static func download(from store: inout Store) throws -> [UInt8]? {
        guard let first = store.respond(to: try request()), first.status == 200 else { return nil }
        var machine = DownloadMachine(try request(), status: 200, headers: first.headers, isSigned: true)
        var file: [UInt8] = []
        var refusal = Refusal(spent: 0, wasPrompt: true, isRetry: false)
        var refusalScore = 0
        func pass(_ response: Store.Response) -> DownloadMachine.Action {
            var rest = response.body[...]
            while !rest.isEmpty {
                let piece = Array(rest.prefix(1 << Int.random(in: 7...17, using: &store.random)))
                rest = rest.dropFirst(piece.count)
                let action = unsafe machine.received(piece.span.bytes)
                guard action == .receive else { return action }
                file += machine.takeSettled() ?? []
            }
            return machine.ended(isOrderly: response.isOrderly)
        }
        var action = pass(first)
        for serial in 1...500 {
            switch action {
            case .finish: return file + machine.takeRest()
            case .restart, .receive: return nil
            case .request: break
            case .expire:
                guard
                    case .ask(let spent) = DownloadMachine.renewal(
                        after: refusal, of: machine, refusalScore: &refusalScore)
                else { return nil }
                refusal.spent = spent
                machine.renew(try request("/file?\(serial)"))
            }
            guard let response = store.respond(to: machine.nextRequest) else {
                action = machine.ended(isOrderly: false)
                continue
            }
            action = machine.responded(status: response.status, headers: response.headers)
            if action == .receive { action = pass(response) }
        }
        Issue.record("the download does not end")
        return nil
    }

    @Test("a store that lets a download continue always yields its file, without a second start")
    func fairStore() throws {
        for seed in 0..<400 as Range<UInt64> {
            var store = Store(seed: seed, isFair: true)
            let file = try Self.download(from: &store)
            let isRight = file?.isEqual(to: store.versions[0]) == true
            #expect(isRight, "seed \(seed): \(file?.count ?? -1) of \(store.versions[0].count) bytes")
        }
    }

    @Test("any other store yields one version of its file, or nothing")
    func hostileStore() throws {
        var finished = 0
        for seed in 0..<1_000 as Range<UInt64> {
            var store = Store(seed: seed, isFair: false)
            guard let file = try Self.download(from: &store) else { continue }
            finished += 1
            let isRight = store.versions.contains { $0.isEqual(to: file) }
            #expect(isRight, "seed \(seed)")
        }
        #expect(finished > 200)
    }

    @Test("a download continues only at a URL with the same origin and path")
    func otherResource() throws {
        let machine = try Self.broken(after: 50_000)
        #expect(machine.mayContinue(at: try Self.request("/file?1").url))
        #expect(!machine.mayContinue(at: try Self.request("/other?0").url))
        #expect(!machine.mayContinue(at: try WebURL("http://mirror.test/file?0")))
    }

    @Test("a URL that is refused at once gets no renewal, and after two of them nor do its host's others")
    func promptRefusals() {
        var refusalScore = 0
        let prompt = Refusal(spent: 0, wasPrompt: true, isRetry: false)
        #expect(DownloadMachine.renewal(after: prompt, of: nil, refusalScore: &refusalScore) == .unneeded)
        #expect(
            DownloadMachine.renewal(after: Self.queued, of: nil, refusalScore: &refusalScore)
                == .ask(spent: 1))
        #expect(DownloadMachine.renewal(after: prompt, of: nil, refusalScore: &refusalScore) == .unneeded)
        #expect(
            DownloadMachine.renewal(after: Self.queued, of: nil, refusalScore: &refusalScore) == .exhausted)
    }

    @Test(
        "renewals without progress end",
        arguments: [
            (bytes: nil, isRetry: false, count: 8), (nil, true, 2), (100, false, 2), (50_000, false, 5),
        ])
    func budget(bytes: Int?, isRetry: Bool, count: Int) throws {
        var refusal = Refusal(spent: 0, wasPrompt: false, isRetry: isRetry)
        var renewals = 0
        var refusalScore = 0
        // Each URL starts the download again.
        let machine = try bytes.map(Self.broken)
        while renewals < 99,
            case .ask(let spent) = DownloadMachine.renewal(
                after: refusal, of: machine, refusalScore: &refusalScore)
        {
            refusal.spent = spent
            renewals += 1
        }
        #expect(renewals == count)
    }
}

extension [UInt8] {
    /// `==` is slow in a debug build.
    fileprivate func isEqual(to other: [UInt8]) -> Bool {
        ContentHash(of: span) == ContentHash(of: other.span)
    }
}
