import CNats
import FoundationEssentials
import Glibc

/// Blocking requests about the stream that stores a subject.
struct NATSStreams {
    /// What the server says about a stream.
    struct Stream {
        var name: String
        var offsets: Range<Int64>
        /// Whether it also stores other subjects.
        var isShared: Bool
        var retention: jsRetentionPolicy
        var dropsOldMessages: Bool
        var isInMemory: Bool
        var replicas: Int
        var isClustered: Bool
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
    func stream(of topic: String) throws(BrokerError) -> Stream {
        var list: UnsafeMutablePointer<jsStreamInfoList>?
        var code = jsErrCode(0)
        let status = unsafe topic.withCString { subject in
            var options = unsafe jsOptions()
            unsafe options.Stream.Info.SubjectsFilter = unsafe subject
            return unsafe js_Streams(&list, connection.jetStream, &options, &code)
        }
        defer { unsafe jsStreamInfoList_Destroy(list) }
        guard status == NATS_OK || (status == NATS_NOT_FOUND && code == jsErrCode(0)) else {
            throw connection.error(status, code: code, topic: topic)
        }
        guard let list = unsafe list, unsafe list.pointee.Count > 0,
            let info = unsafe list.pointee.List[0]?.pointee
        else {
            throw connection.error(NATS_NOT_FOUND, code: JSStreamNotFoundErr, topic: topic)
        }
        let settings = unsafe info.Config.pointee
        let end = unsafe Int64(clamping: info.State.LastSeq) + 1
        let hasLimit = unsafe settings.MaxMsgs > 0 || settings.MaxBytes > 0
        return unsafe Stream(
            name: String(cString: settings.Name),
            offsets: (info.State.Msgs == 0 ? end : min(end, Int64(clamping: info.State.FirstSeq)))..<end,
            isShared: settings.SubjectsLen != 1
                || settings.Subjects[0].map { unsafe String(cString: $0) } != topic,
            retention: unsafe settings.Retention,
            dropsOldMessages: unsafe settings.MaxAge > 0 || settings.MaxMsgsPerSubject > 0
                || (hasLimit && settings.Discard == js_DiscardOld),
            isInMemory: unsafe settings.Storage == js_MemoryStorage,
            replicas: unsafe Int(settings.Replicas), isClustered: unsafe info.Cluster?.pointee.Name != nil)
    }

    func read(_ topic: String, from offset: Int64, limit: Int) throws(BrokerError) -> [BrokerMessage] {
        let stream = try stream(of: topic)
        try Brokers.check(offset, in: stream.offsets, of: topic, place: connection.place)
        var messages: [BrokerMessage] = []
        var bytes = 0
        for sequence in offset..<stream.offsets.upperBound {
            guard messages.count < limit, bytes < BrokerLimits.readBytes else { break }
            var message: OpaquePointer?
            var code = jsErrCode(0)
            let status = unsafe js_GetMsg(
                &message, connection.jetStream, stream.name, UInt64(sequence), nil, &code)
            if code == JSNoMessageFoundErr { continue }
            guard status == NATS_OK, let message = unsafe message else {
                throw connection.error(status, code: code, topic: topic)
            }
            defer { unsafe natsMsg_Destroy(message) }
            guard unsafe String(cString: natsMsg_GetSubject(message)) == topic else { continue }
            unsafe messages.append(
                BrokerMessage(
                    BrokerRecord(nats: message), position: BrokerPosition(partition: 0, offset: sequence),
                    timestampMs: natsMsg_GetTime(message) / 1_000_000))
            unsafe bytes += Int(natsMsg_GetDataLength(message))
        }
        return messages
    }

    func trim(_ topic: String, before offset: Int64) throws(BrokerError) {
        let stream = try stream(of: topic)
        // This also keeps out the sequences 0 and 1, which purge the whole stream.
        guard offset > stream.offsets.lowerBound else { return }
        try Brokers.check(offset, in: stream.offsets, of: topic, place: connection.place)
        if stream.replicas > 1, try !replaysPurgesCorrectly(stream, topic) {
            throw .refused(
                "NATS before 2.10 can lose the messages of a replicated stream that has been trimmed, so"
                    + " \(stream.name) is not trimmed: upgrade the NATS servers")
        }
        try unsafe connection.request(topic: topic) { code in
            unsafe topic.withCString { subject in
                var options = unsafe jsOptions()
                unsafe options.Stream.Purge.Sequence = UInt64(offset)
                if stream.isShared { unsafe options.Stream.Purge.Subject = unsafe subject }
                return unsafe js_PurgeStream(connection.jetStream, stream.name, &options, code)
            }
        }
    }

    /// A replica of an older server repeats a partial purge as a full one when it restarts (nats-server issue
    /// 4196). libnats does not give the server's version, but only 2.10 and later date their responses.
    private func replaysPurgesCorrectly(_ stream: Stream, _ topic: String) throws(BrokerError) -> Bool {
        struct Information: Decodable { var ts: String }
        var reply: OpaquePointer?
        defer { unsafe natsMsg_Destroy(reply) }
        try unsafe connection.request(topic: topic) { _ in
            unsafe natsConnection_RequestString(
                &reply, connection.handle, "$JS.API.STREAM.INFO.\(stream.name)", "",
                Int64(connection.timeoutMs))
        }
        guard let body = unsafe natsMsg_GetData(reply) else { return false }
        let data = unsafe Data(bytes: body, count: Int(natsMsg_GetDataLength(reply)))
        // An error response has no timestamp either, and leaves the stream untrimmed.
        return (try? JSONDecoder().decode(Information.self, from: data)) != nil
    }

    // MARK: Creation and validation

    func prepare(_ topic: TopicSpecification, replication: Int?) throws(BrokerError) -> [String] {
        let found: Stream
        do throws(BrokerError) {
            found = try stream(of: topic.name)
        } catch .missingTopic {
            do throws(BrokerError) {
                try create(topic, replication: replication)
            } catch .refused(let reason) {
                // Nodes that start together race to create it.
                if let stream = try? stream(of: topic.name) {
                    return try validate(stream, topic, replication)
                }
                let retention = topic.purpose == .tasks ? "work" : "limits"
                let advice =
                    "\(reason). The stream is missing and mocra cannot create it. Run: nats stream add"
                    + " \(Self.name(for: topic.name)) --subjects \(topic.name)"
                    + " --storage file --retention \(retention)"
                guard topic.purpose != .journal else { throw .refused(advice) }
                return [advice]
            }
            found = try stream(of: topic.name)
        } catch .refused(let reason) where topic.purpose == .items {
            // The user may be allowed to publish and nothing else.
            return ["cannot check that a stream stores the subject \(topic.name): \(reason)"]
        }
        return try validate(found, topic, replication)
    }

    private func validate(_ stream: Stream, _ topic: TopicSpecification, _ replication: Int?)
        throws(BrokerError) -> [String]
    {
        let found = warnings(stream, topic, replication)
        guard topic.purpose == .journal else { return found }
        if stream.isShared || stream.isInMemory || stream.dropsOldMessages
            || stream.retention != js_LimitsPolicy
        {
            throw .refused(
                "NATS stream \(stream.name) could lose parts of a journal: it needs the one subject"
                    + " \(topic.name), file storage, limits retention and no limit that drops messages")
        }
        let risk =
            "NATS stream \(stream.name): it has fewer than 3 replicas, so losing a server can lose crawls"
        return found.isEmpty && stream.replicas < 3 ? [risk] : found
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

    private func warnings(_ stream: Stream, _ topic: TopicSpecification, _ replication: Int?) -> [String] {
        var warnings: [String] = []
        if stream.isInMemory {
            warnings.append("memory storage loses messages on a restart; use file storage")
        }
        let replicas = replication ?? (stream.isClustered ? 3 : 1)
        if stream.replicas < replicas {
            warnings.append(
                "its replication factor is \(stream.replicas) instead of \(replicas); add replicas")
        }
        if topic.purpose != .items {
            if stream.dropsOldMessages {
                warnings.append(
                    "its limits drop old messages; remove them, or use the discard policy \"new\"")
            }
            if stream.retention == js_InterestPolicy {
                warnings.append(
                    "interest retention drops messages that no consumer awaits; use limits retention")
            }
        }
        return warnings.map { "NATS stream \(stream.name): \($0)" }
    }
}
