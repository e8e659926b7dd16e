// Every file of this target sees the shared helpers.
@_exported public import LayerTestSupport
import MocraEngine

/// A store that outlives its close, as a directory does.
final class Reopened: StoreWrapper {
    let inner: any Store

    init(_ store: MemoryStore) { inner = store }
}
