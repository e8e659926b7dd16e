// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !Client
#error("This product needs mocra's package trait Client: add it to `traits:`")
#endif
#if !os(Linux)
#error("This product needs Linux. MocraClient and its adapters do not.")
#endif
