internal import Glibc

/// An nginx that serves a `BroadWeb` from a Lua script, and logs each request as it arrives.
enum BroadOrigin {
    /// One line of the log. Times are milliseconds since 1970.
    struct Request {
        /// The host's number. For a `www` name, it is the domain's number plus `BroadWeb.hosts`.
        var host: Int
        /// -1 for robots.txt.
        var page: Int
        /// nginx reads a request some time after it arrives, so only these bounds are known.
        var earliestMs: Int
        var latestMs: Int
        var isFirstOnConnection: Bool
        var isHTTP2: Bool
        var isCompressed: Bool
    }

    private static let modules = "/usr/lib/nginx/modules"
    private static let domainsPerCertificate = 64

    static func requireLua() throws {
        guard unsafe access("\(modules)/ngx_http_lua_module.so", R_OK) == 0 else {
            throw BenchFailure(
                "nginx's Lua module is not installed: install Debian's package libnginx-mod-http-lua")
        }
    }

    /// Starts the server. It writes its log, and with TLS `ca.pem`, into `folder`.
    static func start(_ web: BroadWeb, core: Int, folder: String) throws -> NginxProcess {
        let site = "keepalive_timeout 15s; location / { content_by_lua_block { serve() } }"
        let servers =
            if web.isRealistic {
                try RealisticOrigin.servers(site: site, folder: folder)
            } else if web.usesTLS {
                try tlsServers(web, site: site, folder: folder)
            } else {
                "server { listen 80 backlog=8192; \(site) }"
            }
        return try NginxProcess(
            core: core, files: [],
            main: "load_module \(modules)/ndk_http_module.so; load_module \(modules)/ngx_http_lua_module.so; "
                + PrivateNetwork.nginxDirectives,
            // Each event loop iteration must handle all ready events, or `earliestMs` is no lower bound.
            events: "multi_accept on; epoll_events 16384;"
        ) { port in
            """
            access_log off;
            default_type 'text/html; charset=utf-8';
            ssl_protocols TLSv1.3;
            server_names_hash_max_size 262144;
            server_names_hash_bucket_size 128;
            lua_check_client_abort on;
            init_by_lua_block {
            \(modelScript(web))
            \(bodyScript)
            \(web.isRealistic ? RealisticOrigin.script(folder: folder) : "")
            \(handlerScript(web, log: folder + "/requests"))
            }
            init_worker_by_lua_block { ngx.timer.every(0.005, tick) }
            server { listen 127.0.1.1:\(port); }
            \(servers)
            """
        }
    }

    /// Visits the logged requests in order of arrival.
    static func forEachRequest(in folder: String, _ visit: (Request) -> Void) {
        TemporaryFolder.forEachLine(of: folder + "/requests") { line in
            let fields = line.split(separator: UInt8(ascii: " "))
                .compactMap { Int(String(decoding: $0, as: UTF8.self)) }
            guard fields.count == 7 else { return }
            visit(
                Request(
                    host: fields[0], page: fields[1], earliestMs: fields[2], latestMs: fields[3],
                    isFirstOnConnection: fields[4] == 1, isHTTP2: fields[5] == 1, isCompressed: fields[6] == 1
                ))
        }
    }

    /// Creates a CA and certificates, and returns nginx's `server` blocks. One certificate for all domains
    /// would be far larger than a real one, so SNI chooses among many.
    private static func tlsServers(_ web: BroadWeb, site: String, folder: String) throws -> String {
        let openssl = try ChildProcess.require("openssl", package: "openssl")
        for key in ["ca", "leaf"] {
            try ChildProcess.check(
                [openssl, "ecparam", "-genkey", "-name", "prime256v1", "-out", "\(folder)/\(key).key"])
        }
        let request = [openssl, "req", "-x509", "-days", "7"]
        try ChildProcess.check(
            request + [
                "-key", "\(folder)/ca.key", "-subj", "/CN=mocra-bench CA", "-out", "\(folder)/ca.pem",
                "-addext", "basicConstraints=critical,CA:TRUE",
            ])
        return try stride(from: 0, to: web.domains, by: domainsPerCertificate).map { first in
            let names = (first..<min(web.domains, first + domainsPerCertificate)).map { "*.d\($0).test" }
            let certificate = "\(folder)/leaf-\(first).pem"
            try ChildProcess.check(
                request + [
                    "-key", "\(folder)/leaf.key", "-subj", "/CN=origin", "-out", certificate, "-CA",
                    "\(folder)/ca.pem", "-CAkey", "\(folder)/ca.key", "-addext",
                    "subjectAltName=DNS:" + names.joined(separator: ",DNS:"),
                ])
            let backlog = first == 0 ? "backlog=8192" : ""
            return """
                server {
                    listen 443 ssl \(backlog); listen 8443 ssl http2 \(backlog);
                    server_name \(names.joined(separator: " "));
                    ssl_certificate \(certificate); ssl_certificate_key \(folder)/leaf.key;
                    \(site)
                }
                """
        }.joined(separator: "\n")
    }

    /// Lua code that computes the same hosts and links as `BroadWeb`.
    private static func modelScript(_ web: BroadWeb) -> String {
        """
        local uniform, tls, realistic = \(web.isUniform), \(web.usesTLS), \(web.isRealistic)
        local modulus, multiplier = \(BroadWeb.modulus), \(BroadWeb.multiplier)
        local function step(x) return x % modulus * multiplier % modulus end
        local function draw(host, salt)
            local linear = step(host * 7919 + salt * 104729)
            local low = linear % 65536
            return step(linear + low * low)
        end
        local function health(host)
            local d = draw(host, 1)
            if d % 100 < \(web.deadPercent) then
                return ({'unresolvable', 'refusing', 'silent'})[math.floor(d / 100) % 3 + 1]
            end
            return d % 100 < \(web.deadPercent + web.slowPercent) and 'slow' or 'normal'
        end
        local function latency_of(host)
            return health(host) == 'slow' and \(BroadWeb.slowMs) or \(web.latencyMs)
        end
        local function has_www(host) return false end
        local function page_count(host)
            if uniform then return 1000 end
            local count, d = 32, draw(host, 2)
            while d % 2 == 0 and count < 16384 do count, d = count * 2, d / 2 end
            return count
        end
        local function host_link(host)
            local http2 = tls and not uniform and draw(host, 3) % 2 == 0
            local port = health(host) == 'refusing' and ':81' or http2 and ':8443' or ''
            return ('<a href="//h%d.d%d.test%s/">Partner</a>'):format(host, host % \(web.domains), port)
        end
        local page_links = {[0] = '<a href="/">Home</a>'}
        for page = 1, 16383 do page_links[page] = ('<a href="/page/%d">Read</a>'):format(page) end
        local function head(host, page)
            local count, state = page_count(host), draw(host, page + 5)
            local parts = {('<!doctype html><title>Page %d of host %d</title>'):format(page, host)}
            for target = 0, 59 do parts[#parts + 1] = page_links[target % count] end
            parts[#parts + 1] = page_links[(page + 1) % count]
            for link = 0, 38 do
                state = step(state)
                parts[#parts + 1] = link < 34 and page_links[state % count] or host_link(state % \(web.hosts))
            end
            return table.concat(parts)
        end
        """
    }

    /// Compressing each response would saturate the origin. A gzip body is therefore one stored block with
    /// the links, followed by text that was compressed in advance (RFC 1951, 3.2.4; RFC 1952, 2.3).
    private static let bodyScript = """
        local ffi = require 'ffi'
        ffi.cdef 'int compress(char *, unsigned long *, const char *, unsigned long);'
        ffi.cdef 'unsigned long crc32(unsigned long, const char *, unsigned);'
        ffi.cdef 'unsigned long crc32_combine(unsigned long, unsigned long, long);'
        local zlib, words, texts = ffi.load('libz.so.1'), {}, {}
        for index = 1, 4096 do
            local letters = {}
            for at = 1, 3 + index % 7 do letters[at] = math.random(97, 122) end
            words[index] = string.char(unpack(letters))
        end
        for index = 0, 255 do
            local parts = {}
            for at = 1, 4200 do
                parts[at] = at % 100 == 1 and '<p class="body">' or words[math.ceil(4096 ^ math.random())]
            end
            local plain = table.concat(parts, ' ')
            local buffer, size = ffi.new('char[65536]'), ffi.new('unsigned long[1]', 65536)
            assert(zlib.compress(buffer, size, plain, #plain) == 0)
            local deflated = ffi.string(buffer + 2, size[0] - 6)
            texts[index] = {plain = plain, deflated = deflated, crc = zlib.crc32(0, plain, #plain)}
        end
        local function little_endian(value, bytes)
            return ffi.string(ffi.new('uint32_t[1]', value), bytes)
        end
        local function gzip(links, text)
            local crc = zlib.crc32_combine(zlib.crc32(0, links, #links), text.crc, #text.plain)
            return table.concat {
                string.char(31, 139, 8, 0, 0, 0, 0, 0, 0, 3, 0), little_endian(#links, 2),
                little_endian(65535 - #links, 2), links, text.deflated, little_endian(crc, 4),
                little_endian(#links + #text.plain, 4)}
        end
        """

    /// A timer fires at most once in a turn of the event loop, and nginx needs at most three turns to accept
    /// and read a request. So a request arrived after the fourth last tick, however busy nginx is.
    ///
    /// The script must not call `ngx.update_time`. That advances the clock by which nginx expires timers, so
    /// a backlog of responses would let many ticks pass in one turn while requests wait unread. The script's
    /// own clock is monotonic, so that a step of the system time cannot shorten an interval.
    private static func handlerScript(_ web: BroadWeb, log: String) -> String {
        """
        local log = assert(io.open([==[\(log)]==], 'w'))
        ffi.cdef 'int origin_clock(int, long *) __asm__("clock_gettime");'
        local timespec = ffi.new('long[2]')
        local function read_clock(id)
            ffi.C.origin_clock(id, timespec)
            return tonumber(timespec[0]) * 1000 + tonumber(timespec[1]) / 1000000
        end
        local epoch = read_clock(\(CLOCK_REALTIME)) - read_clock(\(CLOCK_MONOTONIC))
        local function now() return math.floor(epoch + read_clock(\(CLOCK_MONOTONIC))) end
        local ticks = {now(), now(), now(), now()}
        function tick() table.remove(ticks, 1) ticks[4] = now() end
        function serve()
            local var = ngx.var
            local host = tonumber(var.host:match('%d+'))
            local page = var.uri == '/robots.txt' and -1 or tonumber(var.uri:match('%d+') or 0)
            local compressed = not uniform and page >= 0 and (realistic or draw(host, 4) % 4 > 0)
                and (var.http_accept_encoding or ''):find('gzip')
            local is_www = var.host:sub(1, 4) == 'www.'
            log:write(('%d %d %.0f %.0f %s %d %d\\n'):format(
                is_www and host + \(web.hosts) or host, page, ticks[1], now() + 1,
                var.connection_requests, var.http2 == 'h2' and 1 or 0, compressed and 1 or 0))
            log:flush()
            local state, body = health(host), 'User-agent: *\\nDisallow: /private/\\n'
            if state == 'silent' then ngx.sleep(3600) end
            if has_www(host) and not is_www then
                return ngx.redirect('https://www.' .. var.http_host .. var.uri, 301)
            end
            if page < 0 then
                ngx.header.content_type = 'text/plain'
            else
                local latency = latency_of(host)
                if latency > 0 then ngx.sleep(latency / 1000) end
                local links, text = head(host, page), texts[(host + page) % 256]
                body = compressed and gzip(links, text) or links .. text.plain
                if compressed then ngx.header.content_encoding = 'gzip' end
            end
            ngx.header.content_length = #body
            ngx.print(body)
        end
        """
    }
}
