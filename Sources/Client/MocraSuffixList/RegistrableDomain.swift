// Filled in with the portable transport.
