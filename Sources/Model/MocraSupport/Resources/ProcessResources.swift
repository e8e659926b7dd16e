import Glibc

/// What a process may use of its machine.
package struct ProcessResources: Sendable {
    package let cpus: Int
    package let memoryBytes: Int
    package let descriptors: Int
    /// `Int.max` without a limit.
    package var threads: Int = .max

    /// The descriptor limit is read each time, since a program may raise it.
    package static var current: ProcessResources {
        var limit = rlimit()
        let isKnown = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0
        return ProcessResources(
            cpus: ProcessorCount.available, memoryBytes: UsableMemory.bytes,
            descriptors: isKnown ? Int(clamping: limit.rlim_cur) : 1_024, threads: ThreadLimit.count)
    }
}
