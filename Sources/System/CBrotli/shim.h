// The system's brotlidec, by pkg-config. Only mocra-bench links the encoder.
#include <brotli/decode.h>
#include <brotli/encode.h>
