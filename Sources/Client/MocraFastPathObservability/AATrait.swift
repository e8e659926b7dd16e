// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !Observability && !Full
#error("MocraFastPathObservability needs mocra's package trait Observability: add it to `traits:`")
#endif
