import CNats
import MocraConfiguration

/// Turns libnats' statuses and JetStream's error codes into errors that say what to do.
enum NATSErrors {
    /// The codes that a later attempt can avoid, from `server/errors.json` of nats-server 2.14. The status
    /// does not tell: 500 and 503 also cover invalid settings, and 400 a full account. They are numbers,
    /// because older versions of libnats have no names for many.
    private static let transient: Set<UInt32> = [
        // An election, a change of members, or a stream or consumer that is offline.
        10004, 10005, 10007, 10008, 10009, 10041, 10048, 10075, 10118, 10119, 10124, 10194, 10195, 10202,
        // A stream or consumer that is being created, or has to be created again.
        10012, 10014, 10049, 10096, 10149,
        // An internal failure.
        10051, 10072, 10104,
        // An earlier message is still being replicated, or the server is overloaded.
        10158, 10163, 10167, 10180, 10210, 10211,
    ]
    /// The stream, the account or the server is full.
    private static let full: Set<UInt32> = [10002, 10023, 10028, 10047, 10077]
    private static let headersTooLarge: jsErrCode = jsErrCode(10097)
    private static let lastKnown: UInt32 = 10223
    /// The first libnats that sends the server's name in the TLS handshake.
    private static let sniVersion: UInt32 = 0x03_0900

    /// Without `detail`, it explains the failure of the last call on this thread.
    static func error(
        _ status: natsStatus, code: jsErrCode = jsErrCode(0), subject: String, detail: String? = nil
    ) -> BrokerError {
        let text = "\(subject): \(detail ?? lastError(status))"
        switch code {
        case jsErrCode(0): return connectionError(status, text)
        case JSStreamNotFoundErr: return .missingTopic("\(subject): no stream stores the subject; create one")
        case JSStreamMessageExceedsMaximumErr:
            return .recordRejected("\(text); raise the stream's max_msg_size")
        case headersTooLarge: return .recordRejected(text)
        // Older servers write "to large".
        case JSStreamStoreFailedErr where text.hasSuffix(" large"): return .recordRejected(text)
        case JSNotEnabledErr, JSNotEnabledForAccountErr: return .refused("\(text); enable JetStream")
        case _ where full.contains(code.rawValue):
            return .unavailable("\(text); free space in the stream, or raise its limits")
        default:
            // An unknown code is retried, which loses nothing.
            let isTransient = transient.contains(code.rawValue) || code.rawValue > lastKnown
            return isTransient ? .unavailable(text) : .refused(text)
        }
    }

    /// The library's text without its `(file.c:123): ` prefix, or else the name of the status.
    static func lastError(_ status: natsStatus) -> String {
        let statusText = unsafe String(cString: natsStatus_GetText(status))
        var last = NATS_OK
        guard let pointer = unsafe nats_GetLastError(&last), last == status else { return statusText }
        let text = unsafe String(cString: pointer)
        let cause = text.firstRange(of: "): ").map { text[$0.upperBound...] } ?? text[...]
        return cause.isEmpty ? statusText : Redaction.text(String(cause))
    }

    private static func connectionError(_ status: natsStatus, _ text: String) -> BrokerError {
        let note =
            status == NATS_SSL_ERROR && nats_GetVersionNumber() < sniVersion
            ? ". libnats before 3.9 sends no server name (SNI), so the address must not depend on one" : ""
        switch status {
        case NATS_CONNECTION_AUTH_FAILED:
            return .refused("\(text); check username, password_file and token_file")
        case NATS_NOT_PERMITTED: return .refused("\(text); check the user's permissions")
        case NATS_SSL_ERROR where text.contains("cert"), NATS_SECURE_CONNECTION_WANTED:
            return .refused("\(text); check tls, ca_file and the server's host name\(note)")
        case NATS_MAX_PAYLOAD: return .recordRejected("\(text); raise the server's max_payload")
        case NATS_NO_RESPONDERS:
            return .unavailable("\(text); check that JetStream is enabled (nats-server -js)")
        default: return .unavailable("\(text); check that the server is running, and its address\(note)")
        }
    }
}

extension Brokers {
    package static var natsVersion: String { unsafe String(cString: nats_GetVersion()) }
}
