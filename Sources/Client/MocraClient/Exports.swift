@_exported public import MocraHTTP

#if Client && os(Linux)
@_exported public import MocraFastPath
#endif
