import MocraCluster
import MocraEngine
import MocraFastPath
import MocraRaft
import Synchronization

/// Divides the per-address limits among the nodes that use an IP address, whose domains can be in any shards.
///
/// Each address hashes to a shard, whose owner counts its users. A node therefore reports an address to one
/// other node, whatever the size of the cluster, and addresses stay out of the control state.
final class AddressShares: Sendable {
    private static let roundMs: Int = 1_000

    private let client: ControlClient
    private let limiter: AddressLimiter
    private let directory: Mutex<AddressDirectoryMachine> = Mutex(AddressDirectoryMachine())

    init(_ client: ControlClient, _ limiter: AddressLimiter) {
        (self.client, self.limiter) = (client, limiter)
    }

    /// Claims this node's addresses in every round, until the task is cancelled.
    func run() async {
        // The sleep fails only when the task is cancelled.
        repeat { await claim() } while (try? await Task.sleep(for: .milliseconds(Self.roundMs))) != nil
    }

    /// Serves a claim from any node. The response is empty if the claim cannot be decoded.
    func respond(to payload: [UInt8]) -> [UInt8] {
        guard let claim = AddressClaim(payload) else { return [] }
        return AddressClaim.response(directory.withLock { $0.record(claim, at: .now()) })
    }

    private func claim() async {
        let addresses = limiter.recentAddresses()
        guard !addresses.isEmpty, let member = client.raft.status.memberID,
            let owners = client.replica.read({ $0.shards?.shards.map(\.owner) })
        else { return }
        let groups = Dictionary(grouping: addresses) { owners[Int($0.fingerprint % UInt64(owners.count))] }
        await withDiscardingTaskGroup { group in
            for case (let owner?, let addresses) in groups {
                group.addTask { [client, limiter] in
                    let claim = AddressClaim(member: member, fingerprints: addresses.map(\.fingerprint))
                    // Without a response, the addresses keep their last shares.
                    guard let shares = await ShardPeers(client: client).send(claim, to: owner) else { return }
                    limiter.setShares(shares, of: addresses)
                }
            }
        }
    }
}
