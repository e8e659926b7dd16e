extension FetchClient {
    /// Subscribes to server-sent events. Each iteration of the result sends the request.
    ///
    /// The sequence ends with the response, or with status 204. It throws ``FetchStatusError`` for a status
    /// other than 2xx, and otherwise `FetchError`.
    /// - Parameters:
    ///   - request: Its `timeout`, if any, applies to each connection.
    ///   - reconnectsMax: How often in a row to send the request again, with `Last-Event-ID`, when the
    ///     response ends or breaks. An event resets the count. The wait is the stream's `retry` field, or 3
    ///     seconds.
    ///   - eventBytesMax: The size of the largest event.
    public func events(_ request: Request, reconnectsMax: Int = 0, eventBytesMax: Int = 1 << 20) -> Events {
        Events(source: .request(request, self), reconnectsMax: reconnectsMax, eventBytesMax: eventBytesMax)
    }

    /// The server-sent events of a request. An event that a response ends in the middle of is discarded, as
    /// the standard requires.
    public struct Events: AsyncSequence, Sendable {
        fileprivate enum Source: Sendable {
            case request(Request, FetchClient)
            case response(Stream)
        }

        fileprivate let source: Source
        fileprivate let reconnectsMax: Int
        fileprivate let eventBytesMax: Int

        /// Returns an iterator, which connects when it is first asked for an event.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

        /// An iterator over events.
        public struct AsyncIterator: AsyncIteratorProtocol {
            /// A server must not make its clients spin, or park them for longer than an hour.
            private static let waitsMs = 50...3_600_000

            private let events: Events
            private var parser: ServerEventParser
            private var body: BodyReader?
            private var waitMs = 3_000
            private var reconnects = 0
            private var isOver = false

            fileprivate init(_ events: Events) {
                self.events = events
                var lastID: String?
                if case .request(let request, _) = events.source {
                    lastID = request.headers.first { $0.isNamed("last-event-id") }?.value
                }
                parser = ServerEventParser(eventBytesMax: events.eventBytesMax, lastID: lastID ?? "")
            }

            /// Returns the next event, or nil at the end.
            public mutating func next(
                isolation actor: isolated (any Actor)? = #isolation
            ) async throws -> ServerEvent? {
                while !isOver {
                    do {
                        if let event = try await read() {
                            reconnects = 0
                            return event
                        }
                        if reconnects >= events.reconnectsMax { isOver = true }
                    } catch {
                        guard Self.isTransient(error), reconnects < events.reconnectsMax else {
                            (isOver, body) = (true, nil)
                            throw error
                        }
                    }
                    body = nil
                    if !isOver { try await pause() }
                }
                return nil
            }

            /// Whether a later connection may succeed.
            private static func isTransient(_ error: any Error) -> Bool {
                if let error = error as? FetchStatusError { return [502, 503, 504].contains(error.status) }
                return (error as? FetchError)?.isRetryable == true
            }

            /// The next event of the current response, or nil at its end.
            private mutating func read() async throws -> ServerEvent? {
                if body == nil { body = try await connect() }
                guard let body else { return nil }
                while true {
                    do {
                        if let event = try parser.next() { return event }
                    } catch {
                        throw body.fail(error)
                    }
                    guard let chunk = try await body.next() else { return nil }
                    parser.add(chunk)
                }
            }

            private func send(_ request: Request, with client: FetchClient) async throws(FetchError) -> Stream
            {
                var request = request
                if !request.headers.has("accept") {
                    request.headers.append(HeaderField("Accept", "text/event-stream"))
                }
                request.headers.removeAll { $0.isNamed("last-event-id") }
                if !parser.lastID.isEmpty {
                    request.headers.append(HeaderField("Last-Event-ID", parser.lastID))
                }
                return try await client.stream(request)
            }

            private mutating func connect() async throws -> BodyReader? {
                let stream =
                    switch events.source {
                    case .request(let request, let client): try await send(request, with: client)
                    case .response(let stream): stream
                    }
                guard stream.isSuccess else { throw await stream.statusError() }
                if stream.status == 204 {
                    isOver = true
                    return nil
                }
                guard stream.headers.declareEvents else {
                    throw stream.body.reader.fail(
                        .final(.protocol, "NOT_EVENTS", "the response's type is not text/event-stream"))
                }
                return stream.body.reader
            }

            private mutating func pause() async throws(FetchError) {
                guard case .request(_, let client) = events.source else { return }
                reconnects += 1
                waitMs = Swift.min(
                    Swift.max(parser.retryMs ?? waitMs, Self.waitsMs.lowerBound), Self.waitsMs.upperBound)
                parser = ServerEventParser(eventBytesMax: events.eventBytesMax, lastID: parser.lastID)
                do {
                    try await client.clock.wait(ms: waitMs)
                } catch {
                    isOver = true
                    throw .cancelled
                }
            }
        }
    }
}

extension FetchClient.Stream {
    /// Reads this response as server-sent events, for a caller that needs its status or headers first.
    ///
    /// Errors are as for ``FetchClient/events(_:reconnectsMax:eventBytesMax:)``. It does not reconnect.
    /// - Parameter eventBytesMax: The size of the largest event.
    public func events(eventBytesMax: Int = 1 << 20) -> FetchClient.Events {
        FetchClient.Events(source: .response(self), reconnectsMax: 0, eventBytesMax: eventBytesMax)
    }
}

extension [HeaderField] {
    /// Whether the `Content-Type` is that of server-sent events.
    var declareEvents: Bool {
        let type: String? = first { $0.isNamed("content-type") }?.value
        return type?.prefix { $0 != ";" && $0 != " " }.lowercased() == "text/event-stream"
    }
}
