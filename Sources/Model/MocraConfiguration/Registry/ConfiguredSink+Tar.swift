extension ConfiguredSink {
    /// Local tar shards. They are no `SinkType`, because only `mocra crawl` has files for them.
    package static func tar(_ destination: SinkDestination) -> ConfiguredSink {
        let factory = FileSinkFactory(
            kind: .jsonl, path: destination.text, isTemplate: false, rotateBytes: destination.rotateBytes,
            rotateMs: destination.rotateMs,
            open: { path, rotateBytes, context in
                try TarSink(path: path, appending: context.isResuming, rotateBytes: rotateBytes)
            })
        return ConfiguredSink(type: "tar", factory, definition: destination.text)
    }
}
