import MocraFastPath
import Synchronization

/// Gives a downloaded file its place on disk, in a directory or in a tar shard, before its step runs.
///
/// The fetch has ended by then, so the wait for the disk neither holds a host's slot nor counts as its time.
final class FilePublishing: Feature, ResponseStage {
    private let usage: UsageGate?
    private let shards: (any SampleSink)?
    private let uploads: SampleUploads?
    /// That of the first file in the shards.
    private let firstExtension: Mutex<Substring?> = Mutex(nil)

    init?(_ context: FeatureContext, _ usage: UsageGate?, _ output: PartOutput?) {
        guard context.hasStep(where: { $0.saving != nil }) else { return nil }
        self.usage = usage
        shards = context.plan.sinks.compactMap { $0 as? any SampleSink }.first
        uploads = SampleUploads(context, output, shards)
        shards?.begin(isDurable: context.store != nil, [])
    }

    func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

    func start(_ services: RunServices) { uploads?.start(services) }
    func stop() async { await uploads?.parts.finish() }
    func deliver() async throws(EngineError) { try await uploads?.parts.confirm() }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard let saving = attempt.saver?.saving else { return .next }
        if response.download.savedFile?.unpublished != nil { return .wait }
        // A body from the cache was not streamed, and only this stage can reach the shards.
        return saving.fillsShards && usage?.isReserved(attempt) != true ? .wait : .next
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        guard let saving = attempt.saver?.saving else { return nil }
        let file: SavedFile?
        do throws(OutputFailure) {
            file = try await saving.body(of: response)
        } catch {
            return error.verdict
        }
        guard let file else { return nil }
        let sample = saving.fillsShards ? Self.sample(file, of: response, saving) : nil
        let bytes = min(file.size, FileWriter.heldBytesMax)
        attempt.services.beginSinkWait(bytes: bytes)
        defer { attempt.services.endSinkWait(bytes: bytes) }
        do throws(SinkError) {
            if let sample, let shards {
                let saved: SavedFile = try await shards.add(sample)
                response.noteSavedCopy(saved)
                uploads?.track(attempt, saved)
                if let warning = mixedTypes(with: saved) { attempt.gaps.add(warning) }
            } else {
                response.noteSavedCopy(try await FileWriter.publish(file))
            }
            return nil
        } catch {
            return OutputFailure.file(error).verdict
        }
    }

    private func mixedTypes(with file: SavedFile) -> CrawlWarning? {
        let own: Substring = file.path.drop { $0 != "." }
        let first: Substring = firstExtension.withLock { first in
            first = first ?? own
            return first ?? own
        }
        guard own != first, let shard = file.sample?.shard else { return nil }
        return CrawlWarning(
            "tar_types_mixed", example: file.path,
            cause:
                "the files in \(shard) have several extensions (\(first), \(own)), and Hugging"
                + " Face's datasets loads only one")
    }

    /// A list may have one URL in several rows, so there the row gives the key.
    private static func sample(_ file: SavedFile, of response: borrowing Response, _ saving: FileSaving)
        -> TarSample?
    {
        let url = response.url.href
        let type = response.download.typeField
        let input = ListInput(response.request)
        let identity = input.map { "\($0.line) \($0.textJSON) \($0.columnsJSON)" } ?? url
        return TarSample(file, identity: identity, memberExtension: saving.memberExtension) { writer in
            writer.field("url", url)
            // A reader that infers its columns' types from the first samples fails after a null.
            writer.field("content_type", type ?? "")
            guard let input else { return }
            writer.field("input_line", input.line)
            for (name, json) in [("input", input.textJSON), ("input_columns", input.columnsJSON)]
            where !json.isEmpty {
                let bytes = Array(json.utf8)
                writer.key(name)
                writer.raw(bytes.span)
            }
        }
    }
}
