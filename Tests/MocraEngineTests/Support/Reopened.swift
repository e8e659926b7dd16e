// Every file of this target sees the shared helpers.
@_exported public import LayerTestSupport
import MocraEngine

/// A store that keeps its data after it is closed, like one on disk.
final class Reopened: StoreWrapper {
    let inner: any Store

    init(_ store: MemoryStore) { inner = store }
}
