import ArgumentParser
internal import MocraBackup
internal import MocraCrawlCommand
internal import MocraEngine

extension BackupCommand {
    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls", abstract: "List the restore points of a destination, oldest first.",
            discussion: "Example: mocra backup ls s3://backups/node-1")

        @Argument(help: "Directory or s3:// URL from `backup stream`.")
        var destination: String
        @Flag(help: "Print the list as JSON.")
        var json = false

        func validate() throws { try BackupCommand.check(destination, "<destination>") }

        func run() throws {
            let target = try ExitError.reporting { () throws(StoreError) in try BackupDestination(destination)
            }
            guard !target.isArchive else {
                throw ExitError(
                    ExitError.wrongUse, "\(target.place) is a snapshot, which is a single restore point")
            }
            let points = try ExitError.reporting { () throws(StoreError) in
                try target.names().map { name throws(StoreError) in try target.point(name) }
            }
            if json {
                print(Self.json(points))
            } else if points.isEmpty {
                Terminal.printError("mocra: \(target.place) has no backups")
            } else {
                for point in points { print(Self.line(point)) }
            }
            if points.contains(where: \.isDamaged) { throw ExitError(ExitError.disk) }
        }

        private static func line(_ point: RestorePoint) -> String {
            guard !point.isDamaged else { return "\(point.name)  damaged" }
            let facts = [
                point.summary.description, point.position.map { "position \($0)" },
                point.region.map { "region \(HumanText.printable($0))" },
                point.isEncrypted ? "encrypted" : nil, point.origin.map { "directory \($0)" },
            ]
            return "\(point.name)  " + facts.compactMap(\.self).joined(separator: ", ")
        }

        private static func json(_ points: [RestorePoint]) -> String {
            let objects = points.map { point in
                var writer = JSONWriter()
                writer.beginObject()
                writer.field("name", point.name)
                writer.field("time", RestorePoint.time(ofName: point.name)?.description ?? "")
                if let position = point.position { writer.field("position", Int(clamping: position)) }
                if let region = point.region { writer.field("region", region) }
                if let origin = point.origin { writer.field("directory", origin) }
                writer.field("files", point.summary.files)
                writer.field("bytes", point.summary.bytes)
                writer.field("encrypted", point.isEncrypted)
                writer.field("damaged", point.isDamaged)
                writer.endObject()
                return String(decoding: writer.bytes, as: UTF8.self)
            }
            return "[" + objects.joined(separator: ",\n") + "]"
        }
    }
}
