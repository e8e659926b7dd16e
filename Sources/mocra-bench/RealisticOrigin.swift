/// What `BroadOrigin` adds for a realistic web: certificate chains, large pages, redirects and latencies.
enum RealisticOrigin {
    /// Creates the authorities and a leaf of each key type, and returns nginx's servers.
    static func servers(site: String, folder: String) throws -> String {
        let openssl = try ChildProcess.require("openssl", package: "openssl")
        func issue(_ name: String, key: [String], by issuer: String?, _ extensionValue: String) throws {
            let signer = issuer.map { ["-CA", "\(folder)/\($0).pem", "-CAkey", "\(folder)/\($0).key"] } ?? []
            try ChildProcess.check(
                [
                    openssl, "req", "-x509", "-days", "7", "-noenc", "-subj", "/CN=mocra-bench \(name)",
                    "-newkey",
                ]
                    + key + ["-keyout", "\(folder)/\(name).key", "-out", "\(folder)/\(name).pem"] + signer
                    + ["-config", "/dev/null", "-addext", extensionValue])
        }
        let authority = "basicConstraints=critical,CA:TRUE"
        let names = "subjectAltName=DNS:d0000000.test,DNS:www.d0000000.test"
        try issue("ca", key: ["rsa:4096"], by: nil, authority)
        try issue("rsa-ca", key: ["rsa:2048"], by: "ca", authority)
        try issue("ecdsa-ca", key: ["ec", "-pkeyopt", "ec_paramgen_curve:P-384"], by: "ca", authority)
        try issue("rsa", key: ["rsa:2048"], by: "rsa-ca", names)
        try issue("ecdsa", key: ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"], by: "ecdsa-ca", names)
        return """
            ssl_certificate \(folder)/ecdsa.pem; ssl_certificate_key \(folder)/ecdsa.key;
            ssl_certificate_by_lua_block { choose_certificate() }
            server { listen 443 ssl backlog=8192; ssl_protocols TLSv1.2; \(site) }
            server { listen 8443 ssl http2 backlog=8192; \(site) }
            """
    }

    /// Lua code that overrides functions and tables of `BroadOrigin`'s model and body scripts.
    static func script(folder: String) -> String {
        hostScript + pageScript + certificateScript(folder: folder)
    }

    /// `spread` turns a uniform draw into a log-normal factor, with a logistic approximation of the normal.
    private static let hostScript: String = """
        local function spread(share, sigma) return (share / (1 - share)) ^ (sigma / 1.7) end
        latency_of = function(host) return math.min(5000, 200 * spread((draw(host, 5) % 99 + 1) / 100, 1)) end
        has_www = function(host) return draw(host, 6) % 10 < 4 end
        host_link = function(host)
            local port = health(host) == 'refusing' and ':81' or draw(host, 3) % 5 > 0 and ':8443' or ''
            return ('<a href="//d%07d.test%s/">Partner</a>'):format(host, port)
        end

        """

    /// 64 pages whose sizes are the quantiles of a log-normal distribution.
    private static let pageScript: String = """
        local function phrase(count, separator)
            local parts = {}
            for at = 1, count do parts[at] = words[math.ceil(4096 ^ math.random())] end
            return table.concat(parts, separator)
        end
        local styles = {}
        for index = 1, 40 do styles[index] = phrase(3, '-') .. ' ' .. phrase(2, '_') end
        local function style() return styles[math.ceil(40 ^ math.random())] end
        local blocks = {
            function() return ('<p class="%s">%s\\226\\128\\153s %s.</p>'):format(
                style(), phrase(9, ' '), phrase(9, ' ')) end,
            function() return ('<div class="%s"><div class="%s"><span class="%s">%s</span></div></div>')
                :format(style(), style(), style(), phrase(2, ' ')) end,
            function() return ('<img class="%s" loading="lazy" width="640" height="480" src="/i/%s.jpg">')
                :format(style(), phrase(2, '-')) end,
            function() return ('<script>window.state.push({"type":"%s","visible":true,"id":%d})</script>')
                :format(style(), math.random(99999)) end}
        for index = 0, 63 do
            local parts, length, wanted = {}, 0, 170000 * spread((index + 0.5) / 64, 1.1)
            while length < wanted do
                parts[#parts + 1] = blocks[math.random(#blocks)]()
                length = length + #parts[#parts]
            end
            local plain = table.concat(parts)
            local buffer, size = ffi.new('char[?]', #plain), ffi.new('unsigned long[1]', #plain)
            assert(zlib.compress(buffer, size, plain, #plain) == 0)
            local deflated = ffi.string(buffer + 2, size[0] - 6)
            local text = {plain = plain, deflated = deflated, crc = zlib.crc32(0, plain, #plain)}
            for copy = index, 255, 64 do texts[copy] = text end
        end

        """

    /// A domain's certificate is a renamed copy of the leaf for its key type, signed on first use.
    private static func certificateScript(folder: String) -> String {
        """
        ffi.cdef [[void *d2i_X509(void *, const char **, long); int i2d_X509(void *, char **);
            int X509_sign(void *, void *, const void *); const void *EVP_sha256(void);
            void X509_free(void *);]]
        local ssl, kinds, chains = require 'ngx.ssl', {}, {}
        local function file(name)
            local handle = assert(io.open([==[\(folder)/]==] .. name))
            local text = handle:read('*a')
            handle:close()
            return text
        end
        for _, name in ipairs {'rsa', 'ecdsa'} do
            kinds[name] = {
                leaf = assert(ssl.cert_pem_to_der(file(name .. '.pem'))),
                issuer = assert(ssl.cert_pem_to_der(file(name .. '-ca.pem'))),
                key = assert(ssl.parse_pem_priv_key(file(name .. '.key'))),
                issuer_key = assert(ssl.parse_pem_priv_key(file(name .. '-ca.key')))}
        end
        local function chain_for(host, kind)
            local renamed = kind.leaf:gsub('d0000000', ('d%07d'):format(host))
            local leaf = ffi.C.d2i_X509(nil, ffi.new('const char *[1]', {renamed}), #renamed)
            assert(ffi.C.X509_sign(leaf, kind.issuer_key, ffi.C.EVP_sha256()) > 0)
            local buffer = ffi.new('char[4096]')
            local length = ffi.C.i2d_X509(leaf, ffi.new('char *[1]', {buffer}))
            ffi.C.X509_free(leaf)
            return ffi.string(buffer, length) .. kind.issuer
        end
        function choose_certificate()
            local host = tonumber(ssl.server_name():match('%d+'))
            local kind = draw(host, 7) % 10 < 4 and kinds.ecdsa or kinds.rsa
            chains[host] = chains[host] or chain_for(host, kind)
            assert(ssl.clear_certs() and ssl.set_der_cert(chains[host]) and ssl.set_priv_key(kind.key))
        end
        """
    }
}
