// The system's resolver configuration: hosts file, search list and usable address families.
#ifndef MOCRA_DNS_SYSTEM_H
#define MOCRA_DNS_SYSTEM_H

#include "mocra_dns_search.h"
#include "mocra_dns_servers.h"

typedef struct dns_system dns_system;

// A NULL `hosts_file` means /etc/hosts, which may be missing. May fail with DNS_SETTINGS or MEMORY.
int dns_system_create(const char *hosts_file, mocra_families families, dns_system **out, char *reason,
                      size_t reason_size);
void dns_system_destroy(dns_system *system);
// Looks up a name (as mocra_dns_name writes it) in the hosts file, ordered by dns_system_order. The file is
// reloaded when it changes. If that fails, the old entries stay.
bool dns_system_find(dns_system *system, const char *name, size_t length, uint64_t now, mocra_addresses *out);
// Reloads the search list and returns true if resolv.conf has changed. Checks at most once a second.
bool dns_system_reread_resolv_conf(dns_system *system, uint64_t now);
const mocra_dns_search *dns_system_search(const dns_system *system);
// The servers of resolv.conf. There is at least one.
const mocra_dns_servers *dns_system_servers(const dns_system *system);
// Whether addresses of the family are worth asking for.
bool dns_system_has(dns_system *system, bool v6, uint64_t now);
// Orders addresses by this machine's family preference; see mocra_address_set_order.
void dns_system_order(dns_system *system, const mocra_address_set *set, uint64_t now, mocra_addresses *out);

#endif
