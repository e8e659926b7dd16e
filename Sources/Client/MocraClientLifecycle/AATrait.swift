// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !Lifecycle && !Full
#error("MocraClientLifecycle needs mocra's package trait Lifecycle: add it to `traits:`")
#endif
