// The system's libpq, by pkg-config.
#include <libpq-fe.h>
