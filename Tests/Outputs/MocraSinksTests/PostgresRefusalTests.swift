import Testing

@testable import MocraSinks

@Suite("Postgres sink: connection errors")
struct PostgresRefusalTests {
    private static let attempt =
        "connection to server at \"certificates.test\" (127.0.0.1), port 6432 failed: "

    @Test(
        "wrong settings are not retried",
        arguments: [
            attempt + "SSL error: certificate verify failed",
            attempt + "server certificate for \"a\" does not match host name \"b\"",
            attempt
                + "root certificate file \"a.crt\" does not exist\nProvide the file.",
            attempt + "server does not support SSL, but SSL was required",
            attempt + "FATAL:  08P01: SASL authentication failed",
            attempt + "FATAL:  08P01: no such database: shop",
            attempt + "Connection refused\n" + attempt + "FATAL:  08P01: password authentication failed",
            attempt + "FATAL:  28P01: Passwort-Authentifizierung fehlgeschlagen",
            "invalid sslmode value: \"requir\"",
        ])
    func refused(text: String) { #expect(PostgresFailure.refusal(in: text)?.isTransient == false) }

    @Test(
        "an outage is retried",
        arguments: [
            attempt + "Connection refused\n\tIs the server running on that host?",
            attempt + "SSL SYSCALL error: EOF detected",
            attempt + "FATAL:  08P01: no more connections allowed (max_client_conn)",
            attempt + "FATAL:  08P01: server login has been failing, try again later (server_login_retry)",
            attempt + "SSL error: certificate verify failed\n" + attempt + "FATAL:  57P03: it is starting up",
            "could not translate host name \"certificates.test\" to address: Temporary failure",
        ])
    func transient(text: String) { #expect(PostgresFailure.refusal(in: text) == nil) }
}
