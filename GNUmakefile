# GNUmakefile - `make TARGET` in a checkout: in build/, where the scripts build too, and which is made first. It is not in a
# tarball. After a `./configure` right here its Makefile is what counts.
ifneq ($(wildcard Makefile),)
include Makefile
else
goals := $(filter-out jdbc site,$(or $(MAKECMDGOALS),all))

.PHONY: $(goals) configured jdbc site
$(goals): configured
	+$(MAKE) -C build $@

configured:
	@sh scripts/check-system.sh
	@bash -c 'set -e; . scripts/lib.sh; ensure_programs' make

# The JDBC driver and the manual need no C compiler.
jdbc:
	@scripts/build-jdbc.sh

site:
	@scripts/build-site.sh
endif
