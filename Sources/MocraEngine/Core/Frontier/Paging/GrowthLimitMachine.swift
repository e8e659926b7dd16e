import MocraFastPath

/// Limits how fast a working set grows.
///
/// A new member adds no load until its first delay has passed. Without a limit, an idle lane would admit far
/// more hosts than it can serve.
struct GrowthLimitMachine: Sendable {
    private static let stepMs: Int = 100
    private static let pauseMs: Int = 1_000
    /// Neither a pause nor a slow sink limits the set to fewer.
    static let membersMin: Int = 256
    /// How long growth stays slow after a sink last held up a set that it has shrunk. It exceeds the time in
    /// which the sink's backlog fills again.
    private static let slowGrowthMs: Int = 15_000
    /// A slow step adds this fraction of the capacity, which is about 13% a second.
    private static let slowStepDivisor: Int = 80

    private let poolSize: Int
    private var capacity: Int = 0
    private var growsAt: LoopInstant = LoopInstant(nanoseconds: 0)
    private var slowUntil: LoopInstant = LoopInstant(nanoseconds: 0)
    /// Until this time, a member's lateness is blamed on a slow sink.
    private(set) var heldUntil: LoopInstant = LoopInstant(nanoseconds: 0)

    init(poolSize: Int) { self.poolSize = poolSize }

    /// Whether a further host may join. Call it only while no member is ready.
    mutating func admits(members: Int, at now: LoopInstant) -> Bool {
        guard now >= growsAt else { return members < capacity }
        if now < slowUntil {
            let step = max(1, capacity / Self.slowStepDivisor)
            capacity = min(capacity + step, 2 * max(members, Self.membersMin))
        } else {
            // Once the set has outgrown the pool, there is no reuse left to protect.
            let perSecond = max(poolSize / 4, members < poolSize ? 512 : 2_048)
            capacity = members + perSecond * Self.stepMs / 1_000
        }
        growsAt = now.advanced(byMs: Self.stepMs)
        return members < capacity
    }

    /// When to call `admits` again.
    func readyAt(members: Int) -> LoopInstant { members < capacity ? LoopInstant(nanoseconds: 0) : growsAt }

    /// Until a second after `instant`, admits hosts only in place of those that leave.
    mutating func pause(members: Int, at instant: LoopInstant) {
        capacity = max(members, Self.membersMin)
        growsAt = instant.advanced(byMs: Self.pauseMs)
    }

    /// A sink has kept the lane from starting jobs until now.
    mutating func heldBySink(members: Int, at now: LoopInstant) {
        pause(members: members, at: now)
        heldUntil = growsAt
        if now < slowUntil { slowUntil = now.advanced(byMs: Self.slowGrowthMs) }
    }

    /// Lets the set shrink to this size as visits end, and then grow slowly.
    mutating func shrink(to members: Int, at now: LoopInstant) {
        capacity = now < slowUntil ? min(capacity, members) : members
        growsAt = now.advanced(byMs: Self.stepMs)
        slowUntil = now.advanced(byMs: Self.slowGrowthMs)
    }

    /// A member has left because it was served late.
    mutating func shrunk(members: Int, at now: LoopInstant) {
        guard now < heldUntil else { return }
        pause(members: members, at: now)
        slowUntil = now.advanced(byMs: Self.slowGrowthMs)
    }
}
