// Starts and stops a benchmark's private nginx, with its own folder and port.
internal import Glibc

/// An nginx process, which `deinit` stops.
final class NginxProcess {
    /// The port for all loopback addresses in the configuration.
    let port: UInt16
    /// The temporary folder with its configuration, logs and site. `deinit` removes it.
    let folder: String
    private(set) var server: pid_t?

    /// Starts nginx on `core`, serving `files`. `configuration` returns the contents of the http block for
    /// the chosen port, and must listen on 127.0.1.1. `main` and `events` add directives to those contexts.
    init(
        core: Int, files: [(name: String, text: String)], main: String = "", events: String = "",
        _ configuration: (_ port: UInt16) -> String
    ) throws {
        guard let nginx = ChildProcess.find("nginx"), let taskset = ChildProcess.find("taskset") else {
            throw BenchFailure("nginx or taskset is missing: install Debian's packages nginx and util-linux")
        }
        folder = try TemporaryFolder.make()
        port = try Self.freePort()
        for folder in [folder, folder + "/site"] {
            // Workers drop root privileges, so the folders must be world-readable.
            _ = unsafe mkdir(folder, 0o755)
            _ = unsafe chmod(folder, 0o755)
        }
        for file in files { try TemporaryFolder.write(file.text, to: folder + "/site/" + file.name) }
        try TemporaryFolder.write(
            main + "\n" + Self.frame(folder, events, configuration(port)), to: folder + "/nginx.conf")
        server = try ChildProcess.start(
            [taskset, "-c", "\(core)", nginx, "-p", folder, "-c", folder + "/nginx.conf"],
            output: folder + "/output")
        try waitUntilListening()
    }

    deinit {
        stop()
        TemporaryFolder.remove(folder)
    }

    /// Stops nginx and waits for its exit, after which its logs are complete.
    func stop() {
        guard let server else { return }
        self.server = nil
        kill(server, SIGTERM)
        var status: Int32 = 0
        while unsafe waitpid(server, &status, 0) < 0, errno == EINTR {}
    }

    private static func frame(_ folder: String, _ events: String, _ http: String) -> String {
        """
        daemon off;
        worker_processes 1;
        error_log \(folder)/error.log warn;
        pid \(folder)/nginx.pid;
        worker_rlimit_nofile 20000;
        pcre_jit on;
        events { worker_connections 16384; \(events) }
        http {
            types { text/html html; }
            sendfile on;
            tcp_nopush on;
            keepalive_requests 1000000000;
            keepalive_timeout 3600s;
            open_file_cache max=100;
            client_body_temp_path \(folder)/body;
            proxy_temp_path \(folder)/proxy;
            fastcgi_temp_path \(folder)/fastcgi;
            uwsgi_temp_path \(folder)/uwsgi;
            scgi_temp_path \(folder)/scgi;
            root \(folder)/site;
        \(http)
        }

        """
    }

    static func freePort() throws -> UInt16 {
        let socket = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(socket) }
        var address = address(port: 0)
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isBound = unsafe withUnsafeMutablePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe bind(socket, pointer, length) == 0 && getsockname(socket, pointer, &length) == 0
            }
        }
        guard isBound else { throw BenchFailure("no port is free: \(ChildProcess.errorText(errno))") }
        return UInt16(bigEndian: address.sin_port)
    }

    /// A socket address on 127.0.1.1, where other local servers are unlikely to listen.
    static func address(port: UInt16) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7F00_0101).bigEndian
        return address
    }

    private func waitUntilListening() throws {
        for _ in 0..<1_000 {
            if connects() { return }
            var status: Int32 = 0
            if let server, unsafe waitpid(server, &status, WNOHANG) == server {
                self.server = nil
                break
            }
            usleep(10_000)
        }
        let log = TemporaryFolder.read(folder + "/error.log") + TemporaryFolder.read(folder + "/output")
        throw BenchFailure("nginx does not listen on 127.0.1.1:\(port): \(log)")
    }

    private func connects() -> Bool {
        let socket = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(socket) }
        var address = Self.address(port: port)
        return unsafe withUnsafePointer(to: &address) { pointer in
            unsafe pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { pointer in
                unsafe connect(socket, pointer, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }
}
