import MocraFastPath

extension Request {
    /// This request as a value for `RequestWork.restart`.
    package var restartBytes: [UInt8] {
        var request = self
        request.work?.restart = []
        request.work?.traits.subtract([.urgent, .holdsSession])
        var writer = RowWriter()
        FrontierRow(node: 0, depth: 0, priority: 0, request: request).write(to: &writer)
        return writer.bytes
    }

    /// The earlier request to repeat in place of this one, such as the search that a result page belongs to.
    /// It is unfiltered, because it has been seen. Nil if this request can be repeated on its own.
    package var restart: Request? {
        guard let bytes = work?.restart, !bytes.isEmpty,
            var request = unsafe try? FrontierRow(bytes.span.bytes).request
        else { return nil }
        request.dontFilter = true
        return request
    }
}
