import COpenSSL
import Glibc
import Testing

@Suite("OpenSSL at process exit")
struct OpenSSLExitTests {
    @Test("OpenSSL's state is not freed at exit, when other threads may still use it")
    func stateOutlivesExitHandlers() async {
        await #expect(processExitsWith: .success) {
            // Exit handlers run in reverse order, so this one runs after any that OpenSSL registers.
            atexit { _exit(OPENSSL_init_crypto(0, nil) == 1 ? 0 : 1) }
            guard unsafe SSL_CTX_new(TLS_client_method()) != nil else { _exit(2) }
            exit(3)
        }
    }
}
