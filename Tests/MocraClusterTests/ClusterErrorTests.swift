import MocraCluster
import Testing

struct ClusterErrorTests {
    @Test func descriptionIsTheReason() {
        #expect("\(ClusterError.unavailable("no leader"))" == "no leader")
    }
}
