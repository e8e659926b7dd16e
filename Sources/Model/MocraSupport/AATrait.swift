// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !Full
#error("This product needs mocra's package trait Full: add it to `traits:`")
#endif
