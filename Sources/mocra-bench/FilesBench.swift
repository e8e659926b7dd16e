/// Serves an image at any path. Its last bytes are the request line, so no two paths have the same one.
struct ImageSite: OriginSite {
    private let image: [UInt8]

    init(bytes: Int) {
        image = [0xFF, 0xD8, 0xFF] + (3..<bytes).map { _ in UInt8.random(in: 0 ... .max) }
    }

    func response(to head: UnsafePointer<CChar>) -> [UInt8]? {
        let line: [UInt8] = Array(unsafe String(cString: head).utf8.prefix(128).prefix { $0 != 0x0D })
        return OriginPages.response(image.dropLast(line.count) + line, type: "image/jpeg")
    }
}

/// Downloads one list from an `ImageSite` into each kind of output.
struct FilesBench {
    enum Output: String, CaseIterable {
        case tar, warc, directory
    }

    private struct Sample {
        let exit: MeasuredProcess.Exit
        let peakMiB: Double
    }

    private static let hosts: Int = 100
    private static let secondsMax: Int = 3_600

    let program: String
    let disk: MeasuredDisk
    let files: Int
    let port: UInt16
    let dnsPort: UInt16

    func run(_ outputs: [Output], rounds: Int) async throws -> [Series] {
        var samples: [Output: [Sample]] = [:]
        for round in 1...rounds {
            for output in outputs {
                Display.status("[\(round)/\(rounds)] \(output)")
                samples[output, default: []].append(try await download(to: output))
            }
        }
        let count: Double = Double(files)
        return outputs.map { output in
            let own: [Sample] = samples[output] ?? []
            let rates: [Double] = own.map { count / $0.exit.seconds }
            let costs: [Double] = own.map { $0.exit.cpuSeconds * 1e6 / count }
            return Series(
                output.rawValue,
                [
                    Measure("files_per_second", "Throughput", "files/s", .higher, rates),
                    Measure("cpu_us_per_file", "CPU per file", "µs", .lower, costs),
                    Measure("peak_mib", "Peak memory", "MiB", .lower, own.map(\.peakMiB)),
                ])
        }
    }

    private func download(to output: Output) async throws -> Sample {
        let folder: String = try TemporaryFolder.make(in: disk.directory)
        defer { TemporaryFolder.remove(folder) }
        try TemporaryFolder.write((0..<files).map(line).joined(), to: folder + "/urls.txt")
        let crawler = try MeasuredProcess(
            isolated: command(output, in: folder), outputPath: folder + "/output")
        defer { crawler.stop() }
        while true {
            try await Task.sleep(for: .milliseconds(10))
            try Interruption.check()
            try disk.requireSpace()
            guard let exit = try crawler.poll() else { continue }
            guard exit.code == 0 else { throw crawler.failure("\(output): mocra exited with \(exit.code)") }
            let mark: String = output == .warc ? "\"status\":200" : "\"sha256\":\""
            let rows: [Substring] = TemporaryFolder.read(folder + "/rows.jsonl").split(separator: "\n")
            let complete: Int = rows.count { $0.contains(mark) }
            guard complete == files else {
                throw crawler.failure("\(output): only \(complete) of \(files) rows have their file")
            }
            return Sample(exit: exit, peakMiB: crawler.peakMiB)
        }
    }

    /// Half of the files have folders of their own, which a directory has to create.
    private func line(_ number: Int) -> String {
        let path: String = number / Self.hosts % 2 == 0 ? "images/\(number)" : "\(number)/2026/large/photo"
        return "http://site\(number % Self.hosts).test:\(port)/\(path).jpg\n"
    }

    private func command(_ output: Output, in folder: String) -> [String] {
        let destination: [String] =
            switch output {
            case .tar: ["-o", folder + "/files.tar"]
            case .warc: ["-o", folder + "/files.warc.gz"]
            case .directory: ["--save", folder + "/files"]
            }
        return [
            program, "crawl", "--list", "--from", "\(folder)/urls.txt", "--state", "\(folder)/state", "-o",
            "\(folder)/rows.jsonl", "--delay", "0", "--allow-private", "--disk-reserve", "0", "--quiet",
            "--set", "download_config.dns_servers=127.0.0.1:\(dnsPort)",
            // All hosts share one address.
            "--set", "politeness.per_address_concurrency=100000",
            // The crawler ends by itself if this process is killed.
            "--max-time", "\(Self.secondsMax)",
        ] + destination
    }
}
