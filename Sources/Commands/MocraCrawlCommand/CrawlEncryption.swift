internal import Foundation
internal import Glibc
internal import MocraEngine

extension CrawlPlan {
    /// The content of a plan's file, which may be encrypted. Nil if there is none.
    static func stored(at path: String) throws(ExitError) -> Data? {
        do throws(FileDescriptor.Failure) {
            return Data(try SmallFile.read(path, bytesMax: .max))
        } catch {
            if error.code == ENOENT || error.code == ENOTDIR { return nil }
            let reason = "\(path) cannot be read (\(error.reason)): restore it, or start again with --fresh"
            throw ExitError(ExitError.disk, error.cause == nil ? reason : error.reason)
        }
    }

    /// Unlocks a state directory, or encrypts a new one if the settings ask for that. Call it before anything
    /// is read or written there.
    ///
    /// - Parameter path: Nil for a crawl without state.
    func prepareEncryption(of path: String?) throws {
        var layers = ConfigurationLayers(file: settingsFile)
        try layers.set(set?.filter { $0.hasPrefix("encryption.") } ?? [])
        let settings = layers.configuration.encryption
        guard let path else { return DataDirectory.prepareStateless(settings) }
        do throws(StoreError) {
            try DataDirectory.make(path)
            try DataDirectory.prepare(path, settings)
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }
}
