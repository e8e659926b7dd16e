import CNats
import Glibc

/// Blocking requests about the stream that stores a subject.
struct NATSStreams {
    /// The response to `STREAM.LIST`.
    private struct Listing: Decodable {
        var streams: [NATSStream]?
        /// Streams that exist, but have no leader that responds.
        var missing: [String]?
    }

    /// The response to `STREAM.MSG.GET`.
    private struct Lookup: Decodable {
        struct Message: Decodable { var seq: Int64 }

        var message: Message
    }

    let connection: NATSConnection

    /// Stream and consumer names cannot contain dots or wildcards. Doubling keeps `a_b` apart from `a.b`.
    static func name(for text: String) -> String {
        String(
            text.replacing("_", with: "__").map {
                $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") ? $0 : "_"
            })
    }

    /// Makes one round trip to JetStream.
    func checkAccount() throws(BrokerError) {
        var account: UnsafeMutablePointer<jsAccountInfo>?
        try unsafe connection.request { unsafe js_GetAccountInfo(&account, connection.jetStream, nil, $0) }
        unsafe jsAccountInfo_Destroy(account)
    }

    /// Finds the stream by its subject, because an operator may have chosen any name.
    func stream(of topic: String) throws(BrokerError) -> NATSStream {
        let listing: Listing? = try connection.call("STREAM.LIST", "{\"subject\":\"\(topic)\"}", topic: topic)
        // A stream without a leader is left out of `streams`, or listed there as if it were empty.
        if let name = listing?.missing?.first {
            throw .unavailable("\(connection.place), subject \(topic): the stream \(name) has no leader")
        }
        guard let stream = listing?.streams?.first else {
            throw connection.error(NATS_NOT_FOUND, code: JSStreamNotFoundErr, topic: topic)
        }
        return stream
    }

    func read(_ topic: String, from offset: Int64, limit: Int) throws(BrokerError) -> [BrokerMessage] {
        let stream = try stream(of: topic)
        let end = stream.offsets.upperBound
        try Brokers.check(offset, in: stream.offsets, of: topic, place: connection.place)
        var messages: [BrokerMessage] = []
        var (sequence, bytes) = (offset, 0)
        while sequence < end, messages.count < limit, bytes < BrokerLimits.readBytes {
            if let message = try message(at: sequence, of: topic, in: stream) {
                messages.append(message)
                (sequence, bytes) = (sequence + 1, bytes + message.record.value.count)
            } else {
                // The server skips deleted messages and other subjects in one request.
                let next: Lookup? = try connection.call(
                    "STREAM.MSG.GET.\(stream.name)", "{\"seq\":\(sequence),\"next_by_subj\":\"\(topic)\"}",
                    topic: topic)
                sequence = max(sequence + 1, next?.message.seq ?? end)
            }
        }
        return messages
    }

    /// Nil if the message was deleted, or has another subject.
    private func message(
        at sequence: Int64, of topic: String, in stream: NATSStream
    ) throws(BrokerError) -> BrokerMessage? {
        var message: OpaquePointer?
        var code = jsErrCode(0)
        let status = unsafe js_GetMsg(
            &message, connection.jetStream, stream.name, UInt64(sequence), nil, &code)
        if code == JSNoMessageFoundErr { return nil }
        guard status == NATS_OK, let message = unsafe message else {
            throw connection.error(status, code: code, topic: topic)
        }
        defer { unsafe natsMsg_Destroy(message) }
        guard unsafe String(cString: natsMsg_GetSubject(message)) == topic else { return nil }
        return unsafe BrokerMessage(
            BrokerRecord(nats: message), position: BrokerPosition(partition: 0, offset: sequence),
            timestampMs: natsMsg_GetTime(message) / 1_000_000)
    }

    func trim(_ topic: String, before offset: Int64) throws(BrokerError) {
        let stream = try stream(of: topic)
        // This also keeps out the sequences 0 and 1, which purge the whole stream.
        guard offset > stream.offsets.lowerBound else { return }
        try Brokers.check(offset, in: stream.offsets, of: topic, place: connection.place)
        guard stream.replaysPurgesCorrectly else {
            throw .refused(
                "NATS before 2.10 can lose the messages of a replicated stream that has been trimmed, so"
                    + " \(stream.name) is not trimmed: upgrade the NATS servers")
        }
        try unsafe connection.request(topic: topic) { code in
            unsafe topic.withCString { subject in
                var options = unsafe jsOptions()
                unsafe options.Stream.Purge.Sequence = UInt64(offset)
                if stream.isShared(by: topic) { unsafe options.Stream.Purge.Subject = unsafe subject }
                return unsafe js_PurgeStream(connection.jetStream, stream.name, &options, code)
            }
        }
    }

    // MARK: Creation and validation

    func prepare(_ topic: TopicSpecification, replication: Int?) throws(BrokerError) -> [String] {
        let found: NATSStream
        do throws(BrokerError) {
            found = try stream(of: topic.name)
        } catch .missingTopic {
            do throws(BrokerError) {
                try create(topic, replication: replication)
            } catch .refused(let reason) {
                // Nodes that start together race to create it.
                if let stream = try? stream(of: topic.name) {
                    return try stream.validate(for: topic, replication: replication)
                }
                let retention = topic.purpose == .tasks ? "work" : "limits"
                let advice =
                    "\(reason). The stream is missing and mocra cannot create it. Run: nats stream add"
                    + " \(Self.name(for: topic.name)) --subjects \(topic.name)"
                    + " --storage file --retention \(retention) --discard new"
                    + (reason.contains("max bytes") ? " --max-bytes SIZE" : "")
                guard topic.purpose != .journal else { throw .refused(advice) }
                return [advice]
            }
            found = try stream(of: topic.name)
        } catch .refused(let reason) where topic.purpose == .items {
            // The user may be allowed to publish and nothing else.
            return ["cannot check that a stream stores the subject \(topic.name): \(reason)"]
        }
        return try found.validate(for: topic, replication: replication)
    }

    private func create(_ topic: TopicSpecification, replication: Int?) throws(BrokerError) {
        let (name, subject) = unsafe (strdup(Self.name(for: topic.name)), strdup(topic.name))
        let subjects = UnsafeMutablePointer<UnsafePointer<CChar>?>.allocate(capacity: 1)
        defer {
            unsafe free(name)
            unsafe free(subject)
            unsafe subjects.deallocate()
        }
        unsafe subjects.initialize(to: UnsafePointer(subject))
        var settings = unsafe jsStreamConfig()
        unsafe jsStreamConfig_Init(&settings)
        unsafe settings.Name = unsafe UnsafePointer(name)
        unsafe settings.Subjects = unsafe subjects
        unsafe settings.SubjectsLen = 1
        unsafe settings.Retention = topic.purpose == .tasks ? js_WorkQueuePolicy : js_LimitsPolicy
        unsafe settings.Discard = js_DiscardNew
        unsafe settings.Storage = js_FileStorage
        // Clients cannot ask how many servers there are, so try the safest number first.
        let tooFewServers = [
            JSStreamReplicasNotSupportedErr, JSClusterNoPeersErr, JSInsufficientResourcesErr,
        ]
        for replicas in replication.map({ [$0] }) ?? [3, 2, 1] {
            unsafe settings.Replicas = Int64(replicas)
            var code = jsErrCode(0)
            let status = unsafe js_AddStream(nil, connection.jetStream, &settings, nil, &code)
            if status == NATS_OK { return }
            guard replication == nil, replicas > 1, tooFewServers.contains(code) else {
                throw connection.error(status, code: code, topic: topic.name)
            }
        }
    }
}
