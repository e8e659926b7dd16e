import MocraFastPath

/// The URL patterns of a job that has changed while its engines run.
package final class JobPatterns: Sendable {
    /// What they are made from.
    package struct Source: Sendable, Equatable {
        /// `frontier.include` and `frontier.exclude`, with the node's patterns.
        let include: [String]
        let exclude: [String]
        /// The job's own files, whose contents never change.
        let includeLists: [String]
        let excludeLists: [String]

        /// - Parameter node: The settings without the job, whose files stay watched.
        package init(_ settings: FrontierConfiguration, over node: FrontierConfiguration) {
            include = settings.include
            exclude = settings.exclude
            includeLists = settings.includeLists.filter { !node.includeLists.contains($0) }
            excludeLists = settings.excludeLists.filter { !node.excludeLists.contains($0) }
        }
    }

    package let source: Source
    let include: [URLPatterns]
    let exclude: [URLPatterns]
    /// The files of the job with which the engines began.
    let replacedPaths: [String]

    /// Reads the files. The other patterns must have passed the configuration's validation.
    package init(_ source: Source, replacing earlier: Source) throws {
        func patterns(_ texts: [String], _ paths: [String]) throws -> [URLPatterns] {
            let files: [URLPatterns] = try paths.map { try PatternList(path: $0).patterns }
            return [URLPatterns(texts.map(TextPattern.init(literal:)))] + files
        }
        self.source = source
        include = try patterns(source.include, source.includeLists)
        exclude = try patterns(source.exclude, source.excludeLists)
        replacedPaths = earlier.includeLists + earlier.excludeLists
    }
}
