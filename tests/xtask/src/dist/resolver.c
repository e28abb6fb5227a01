/* Makes the static program look up host names in /etc/hosts and in DNS only. Otherwise glibc loads
 * the modules that the machine's nsswitch.conf names, and they can crash in a static program. */
#include <nss.h>

#if !__GLIBC_PREREQ(2, 34)
#error "build the packages with glibc 2.34 or later, which needs no modules for these two sources"
#endif

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
}
