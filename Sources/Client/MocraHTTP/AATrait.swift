// This file's name must sort first: the compiler stops at the first file that imports a missing module.
#if SWIFT_PACKAGE && !Client && !Portable
#error("This product needs mocra's package trait Client or Portable: add it to `traits:`")
#endif
