// The system's NATS C client, by pkg-config.
#include <nats/nats.h>
