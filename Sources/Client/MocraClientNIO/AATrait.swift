// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !NIO && !Full
#error("MocraClientNIO needs mocra's package trait NIO: add it to `traits:`")
#endif
