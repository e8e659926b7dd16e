"""What the tests of sharded clusters have in common."""


from harness import Cluster, Config, Node, merged, wait_until
from postgres import Postgres
from Queues.brokers import NATS, Kafka, NATSClient, NATSCluster
from web import Web

# The exit code of a node after SIGTERM.
STOPPED = 11

__all__ = ["NATS", "Kafka", "NATSClient", "NATSCluster", "check_exact", "sharded", "wait_balanced"]


def sharded(broker: Kafka | NATS | NATSCluster, shards: int, *configs: Config) -> Config:
    if isinstance(broker, Kafka) and broker.mock:
        broker.mock.create(f"{broker.name}.journal", shards)
    return merged(broker.config, {"sinks": None, "raft": {"shards": shards}}, *configs)


def wait_balanced(cluster: Cluster, nodes: list[Node] | None = None, timeout: float = 90) -> list[Config]:
    """Waits until all shards are open, and spread evenly over `nodes`."""
    nodes = nodes or cluster.nodes

    def balanced() -> list[Config]:
        shards = nodes[0].get("/cluster/shards")["shards"]
        assert shards and all(shard["state"] == "open" for shard in shards), shards
        counts = [sum(shard["node"] == node.name for shard in shards) for node in nodes]
        assert sum(counts) == len(shards) and max(counts) - min(counts) <= 1, counts
        return shards

    return wait_until("balanced shards", balanced, timeout)


def check_exact(run: Config, web: Web, postgres: Postgres) -> None:
    """Checks a completed run's ledger, and that Postgres has one item for each page."""
    pages, expected = web.hosts * web.pages, web.urls()
    ledger = dict.fromkeys(["queued", "leased", "filtered", "dead", "in_transit"], 0)
    assert run["figures"]["ledger"] == ledger | {"discovered": pages, "done": pages}, run
    assert run["figures"]["items"] == pages, run
    found = sorted(postgres.query("SELECT item->>'url' FROM items"))
    assert found == expected, f"{len(found)} items for {len(set(found))} of {pages} pages"
