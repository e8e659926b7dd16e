import MocraFastPath

/// Why the process or the path lets a lane start no job. The frontier decides for each site.
enum LaneHold: Equatable {
    // The process.
    case stopping, paused, store, stage, sink
    // The path.
    case outage, window
    case sharedQueue(until: LoopInstant)
}
