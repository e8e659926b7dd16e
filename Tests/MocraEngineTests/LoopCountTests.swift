import Testing

@testable import MocraEngine

@Suite("Default number of I/O loops")
struct LoopCountTests {
    @Test(
        "The default is one I/O loop per CPU, limited by memory",
        arguments: [(8, 65_536, 8), (64, 2_048, 4), (2, 1_023, 1), (4, 256, 1), (0, 4_096, 1)])
    func automatic(cpus: Int, mib: Int, loops: Int) {
        #expect(LoopCount.automatic(cpus: cpus, memoryBytes: mib << 20) == loops)
    }
}
