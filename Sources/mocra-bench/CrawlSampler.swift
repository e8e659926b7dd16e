internal import Glibc

/// Follows a running crawl: the pages in its JSON Lines output, its CPU time and its memory.
///
/// mocra writes an item only after it has committed the page. A page that was merely fetched does not count.
final class CrawlSampler {
    private struct Point {
        var time: ContinuousClock.Instant = .now
        var pages: Int
        var cpuSeconds: Double
    }

    /// Items with status 200.
    private(set) var pages: Int = 0
    private(set) var failedPages: Int = 0
    /// One value per second.
    private(set) var samples: [CrawlMetric: [Double]] = [:]
    private let pid: pid_t
    private let path: String
    private var descriptor: Int32 = -1
    /// Starts with the incomplete last line of the previous read.
    private var buffer: [UInt8] = Array(repeating: 0, count: 1 << 20)
    private var filled: Int = 0
    private var last: Point = Point(pages: 0, cpuSeconds: 0)
    private var nextSample: ContinuousClock.Instant = .now + .seconds(1)

    init(pid: pid_t, itemsPath: String) {
        self.pid = pid
        path = itemsPath
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// Discards the samples of the warm-up.
    func restart() {
        samples = [:]
        last = Point(pages: pages, cpuSeconds: MeasuredProcess.cpuSeconds(of: pid))
        nextSample = last.time + .seconds(1)
    }

    /// Reads new items, and records a sample once a second. Call it several times a second.
    func poll() {
        readItems()
        guard .now >= nextSample else { return }
        let point = Point(pages: pages, cpuSeconds: MeasuredProcess.cpuSeconds(of: pid))
        let seconds = (point.time - last.time) / .seconds(1)
        samples[.pagesPerSecond, default: []].append(Double(point.pages - last.pages) / seconds)
        samples[.cpuCores, default: []].append(max(0, point.cpuSeconds - last.cpuSeconds) / seconds)
        samples[.peakMiB, default: []].append(MeasuredProcess.peakMiB(of: pid))
        last = point
        while nextSample <= point.time { nextSample += .seconds(1) }
    }

    private func readItems() {
        if descriptor < 0 { descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC) }
        while descriptor >= 0 {
            if filled >= buffer.count - 1 { buffer += buffer }
            var bytes = exchange(&buffer, with: [])
            let count = unsafe bytes.withUnsafeMutableBytes { unsafe readLines(into: $0) }
            buffer = bytes
            guard count > 0 else { return }
        }
    }

    /// Reads more of the file, counts its complete lines, and returns the number of bytes read. It uses the C
    /// library's searches, because a crawl to Markdown writes hundreds of megabytes a second.
    private func readLines(into memory: UnsafeMutableRawBufferPointer) -> Int {
        guard let start = unsafe memory.baseAddress?.assumingMemoryBound(to: CChar.self) else { return 0 }
        let count = unsafe read(descriptor, start + filled, memory.count - 1 - filled)
        guard count > 0 else { return 0 }
        filled += count
        unsafe start[filled] = 0
        var line = unsafe start
        while let end = unsafe strchr(line, Int32(UInt8(ascii: "\n"))) {
            unsafe end.pointee = 0
            if unsafe strstr(line, "\"status\":200") != nil { pages += 1 } else { failedPages += 1 }
            unsafe line = end + 1
        }
        filled -= unsafe line - start
        unsafe memmove(start, line, filled)
        return count
    }
}
