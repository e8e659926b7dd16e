# Container image for a node. See docs/guides/containers.md. Build from the repository root:
#   docker build -f deploy/Dockerfile -t mocra .
FROM swift:6.3-bookworm AS build
WORKDIR /source
COPY . .
RUN scripts/bootstrap --package && scripts/package

FROM debian:12-slim AS libraries
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl g++ make perl pkg-config python3 \
        liblz4-dev libsasl2-dev libssl-dev libzstd-dev zlib1g-dev
COPY scripts/build-libdeflate scripts/build-librdkafka scripts/build-openssl scripts/lib.sh /source/scripts/
RUN /source/scripts/build-libdeflate && /source/scripts/build-librdkafka && /source/scripts/build-openssl

FROM debian:12-slim
# Create the user first so that its UID is fixed for mounted files. Delete the generated API key,
# which everyone with the image would otherwise share. The libraries are those that sinks load on first use.
RUN --mount=type=bind,from=build,source=/source/.build/package,target=/package \
    useradd --system --uid 10001 --home-dir /var/lib/mocra --shell /usr/sbin/nologin mocra \
    && apt-get update \
    && apt-get install -y --no-install-recommends /package/mocra_*.deb \
        libhiredis0.14 libmariadb3 libmosquitto1 librabbitmq4 libsqlite3-0 \
    && rm -rf /etc/mocra/keys /var/lib/apt/lists/*
# The loader prefers /usr/local/lib to Debian's libraries, which the package depends on.
RUN --mount=type=bind,from=libraries,source=/source/.build,target=/built \
    install -m 644 -t /usr/local/lib /built/libdeflate/*.so.* /built/librdkafka/*.so.* \
    && install -D -m 644 -t /usr/local/lib/openssl /built/openssl/*.so.* \
    && for name in libdeflate librdkafka openssl; do \
        install -D -m 644 -t /usr/local/share/doc/$name /built/$name/LICENSE* /built/$name/SOURCE || exit; done \
    && ln -s certs/ca-certificates.crt /etc/ssl/cert.pem \
    && ldconfig \
    && ldd /usr/bin/mocra | grep /usr/local/lib/librdkafka.so.1
# Set this to nothing to use Debian's OpenSSL.
ENV LD_LIBRARY_PATH=/usr/local/lib/openssl
# A container's loopback is unreachable from outside. Restrict access when you publish the port.
ENV MOCRA_API__BIND=0.0.0.0
USER mocra
WORKDIR /var/lib/mocra
VOLUME /var/lib/mocra
EXPOSE 8080
# The health check bypasses any proxy configured for crawling.
HEALTHCHECK CMD no_proxy=127.0.0.1 mocra fetch --allow-private http://127.0.0.1:8080/live
# With the full path, a crash prints a backtrace.
ENTRYPOINT ["/usr/bin/mocra"]
CMD ["run", "/etc/mocra/mocra.toml"]
