import MocraFastPath
import Synchronization

/// Decides which links may skip the work of a full request. Everything that turns a bypass off is here.
///
/// Neither bypass changes what `LinkRules` says of a link:
/// - A page's links to its own host stay bytes until they are fetched (`PlainLinks`).
/// - Its links to other hosts wait for a batch (`OutsideLinks`).
struct LinkBypass: Sendable {
    private let context: RunContext

    init(_ context: RunContext) { self.context = context }

    /// Both need a store to deduplicate their links, and priorities need a parsed URL.
    var isPossible: Bool {
        context.durable != nil && context.linkOrdering.withLock { $0.defaultPriority == nil }
    }

    /// Whether a page's links to other hosts may wait.
    func letsLinksWait(of page: Attempt, _ frontier: FrontierStore) -> Bool {
        let module = context.modules[page.module]
        // Stores of earlier formats have no batches, and links to an absent store shard are parked singly.
        return isPossible && frontier.seen.layout == .indexed && frontier.absent.isEmpty
            // A stream's tasks have deadlines.
            && !context.plan.isStanding
            // The trap guard wants to hear which links of a repetitive page are new.
            && page.onDiscovery == nil
            && module.hasOrdinaryLinks(step: page.page.nodeIndex)
    }

    /// Whether one of those links may wait.
    ///
    /// - Parameter isRemote: Whether its host belongs to another shard.
    func letsLinkWait(refusal: SkipReason?, isRemote: Bool, _ intake: SieveMachine.Intake) -> Bool {
        switch refusal {
        // The other shard may run a version that fetches a page before a shorter path to it is admitted.
        case nil: intake == .all && !(isRemote && context.urlRules.links.maxDepth != nil)
        // The scope of the link's own shard may be wider.
        case .scope: !isRemote
        // It gets a warning.
        case SkipReason.urlTooLong: false
        default: true
        }
    }
}
