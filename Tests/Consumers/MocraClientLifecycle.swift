// Built by scripts/check-traits: runs a client as a service, which closes it when it is cancelled.
import MocraClientLifecycle

let client = try FetchClient(.internalServices)
let service = Task { try await client.run() }
try await client.get(CommandLine.arguments[1]).requireSuccess()
service.cancel()
_ = await service.result
let late = try? await client.get(CommandLine.arguments[1])
precondition(late == nil)
