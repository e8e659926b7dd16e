// The system's libpsl, by pkg-config.
#include <libpsl.h>
