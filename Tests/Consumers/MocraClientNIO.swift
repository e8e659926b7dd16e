// Built by scripts/check-traits: streams the URL in the first argument as ByteBuffers.
import MocraClientNIO

let client = try FetchClient(.internalServices)
var count = 0
for try await buffer in try await client.stream(CommandLine.arguments[1]).byteBuffers {
    count += buffer.readableBytes
}
precondition(count > 0)
