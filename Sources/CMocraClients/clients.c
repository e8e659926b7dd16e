#include "mocra_clients.h"
