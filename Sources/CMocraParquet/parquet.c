#include "mocra_parquet.h"
