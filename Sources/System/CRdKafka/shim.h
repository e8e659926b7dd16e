// The system's librdkafka, by pkg-config.
#include <librdkafka/rdkafka.h>
