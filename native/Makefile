# Builds the test programs of the native engines. tools/native-tests.mjs calls make and runs them.
# The product itself is built from binding.gyp.
#
#   make -C native plain asan tsan fuzz    everything in these variants
#   make -C native asan/replica_link_test  one program, in build/native-tests/

MAKEFLAGS += --no-builtin-rules
.DELETE_ON_ERROR:
.SECONDEXPANSION:
.DEFAULT_GOAL := plain

out := ../build/native-tests
product := ../build/Release/obj.target

# ---- Suites
# NAME.tests lists the files in test/. NAME.threaded is a doctest filter for the cases that run with
# TSan. A suite without one is not built for TSan.

beat.tests := beat_*
beat.threaded := ring*,triple*,seqlock*,thread*,control*

filter.tests := filter_*

link.tests := link_*
link.threaded := *monitor*

replica_apply.tests := replica_applier replica_apply replica_folders replica_ids replica_modes \
  replica_statements replica_tree replica_verify
replica_apply.threaded := ids*,tree*,verify*,*in order*,*queued*,*checkpoint*

replica_attendance.tests := replica_attendance
replica_attendance.threaded := foreign*

replica_dirty.tests := replica_dirty
replica_dirty.threaded := *many threads*

replica_disk.tests := replica_journal replica_power replica_record replica_super
replica_disk.threaded := *reader follows*

replica_distant.tests := replica_distant* replica_lag replica_peer
replica_distant.threaded := *

replica_lineage.tests := replica_lineage

replica_link.tests := common_attention replica_backlog replica_link* replica_peer replica_ring
replica_link.threaded := *

replica_marks.tests := replica_marks*
replica_marks.threaded := *threads*

replica_process.tests := replica_control
replica_process.threaded := control*,store*

replica_receiver.tests := replica_peer replica_receiver* replica_reports
replica_receiver.threaded := receiver*

replica_resync.tests := replica_pace replica_resync*
replica_resync.threaded := \
  *goes on, nothing*,*lost on the way*,*changes all the time*,*pile up*,*begun again*,*without room*

replica_server.tests := replica_server*
replica_server.threaded := *

replica_target.tests := replica_peer replica_target*
replica_target.threaded := target*

replica_undo.tests := replica_quarantine replica_undo*
replica_undo.threaded := *

replica_view.tests := replica_view*
replica_view.threaded := view:*

witness.tests := witness_*

# No case in these files runs with TSan, so they are not compiled for it.
unthreaded := beat_ask beat_attack beat_detector beat_engine beat_lease* beat_offer_rule \
  beat_keys beat_pause beat_sha256 \
  beat_standby beat_tally beat_trial beat_versions beat_wire replica_folders replica_marks_copies \
  replica_marks_file replica_modes replica_pace replica_power replica_record replica_reports \
  replica_server_links replica_statements replica_super replica_view

suites := $(sort $(basename $(filter %.tests,$(.VARIABLES))))
threaded_suites := $(sort $(basename $(filter %.threaded,$(.VARIABLES))))
test_files = $(wildcard $(1:%=test/%.cc))
harness := $(call test_files,main privileges)
files_of = $(call test_files,$($1.tests))

forgotten := $(filter-out $(harness) $(foreach s,$(suites),$(call files_of,$s)),$(wildcard test/*.cc))
$(if $(forgotten),$(error Add $(forgotten) to a suite in native/Makefile))

# ---- The sources under test

replica_main := replica/worker/main.cc replica/wire/faults_planted.cc
replica := $(filter-out $(replica_main),$(wildcard replica/*/*.cc)) common/times.cc \
  common/member_list.cc common/tls_identity.cc
beat := $(wildcard $(patsubst %,beat/%.cc,control engine* health_port notify offer* socket* thread \
  wire)) common/sha256.cc
link := $(patsubst %,link/%.cc,address announce engine frames monitor notify sockets) \
  common/netlink.cc
filter := $(patsubst %,filter/%.cc,pins sessions sockets)
witness := $(patsubst %,witness/%.cc,clusters connection keys orders store)
fuzzed := $(patsubst %,replica/%.cc,receive/feed receive/intake receive/takeover_time \
  state/disk state/journal wire/record) $(wildcard beat/engine*.cc) beat/wire.cc common/sha256.cc \
  link/address.cc link/frames.cc

# ---- Objects: one folder for each set of flags

# -g1 provides the line numbers that a sanitizer reports. More debug information would take a third
# of the compile time.
common := -std=c++20 -fno-exceptions -D_GNU_SOURCE -O1 -g1 -I.
gcc := g++ $(common) -Wall -Wextra -Wshadow -Wconversion -Werror
doctest := -DDOCTEST_CONFIG_NO_EXCEPTIONS_BUT_WITH_ALL_ASSERTS -DDOCTEST_CONFIG_SUPER_FAST_ASSERTS
address := -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer

tests.cxx := $(gcc) $(doctest)
asan.cxx := $(gcc) $(address)
# GCC warns that TSan does not support fences. The variables that they order are atomics here.
tsan.cxx := $(gcc) -fsanitize=thread -Wno-tsan
tsan-tests.cxx := $(tsan.cxx) $(doctest)
fuzz.cxx := clang++ $(common) $(address) -fsanitize=fuzzer

objects = $(patsubst %.cc,$(out)/$1/%.o,$2)
shipped = $(patsubst %.cc,$(product)/$1/native/%.o,$2)

# The file `command` changes only when the flags do, and then the whole folder is compiled again.
define folder
$(out)/$1/command: FORCE
	@mkdir -p $$(@D); echo '$($1.cxx)' | cmp -s - $$@ || echo '$($1.cxx)' >$$@
$(out)/$1/precompiled.h.gch: common/precompiled.h $(out)/$1/command
	cp $$< $$(@D)
	$($1.cxx) -x c++-header $$(basename $$@) -o $$@
$(out)/$1/%.o: %.cc $(out)/$1/precompiled.h.gch
	@mkdir -p $$(@D)
	$($1.cxx) -include $(out)/$1/precompiled.h -MMD -MP -c $$< -o $$@
-include $(wildcard $(out)/$1/*/*.d $(out)/$1/*/*/*.d)
endef
$(foreach name,tests asan tsan tsan-tests fuzz,$(eval $(call folder,$(name))))

# ---- Libraries: one for each variant. The plain one consists of the objects that are shipped.

$(out)/plain/engines.a: $(call shipped,replica_engine,$(replica)) $(call shipped,holdfastd,$(beat)) \
  $(call shipped,link,$(link)) $(call shipped,filter,$(filter)) \
  $(call shipped,holdfast-witness,$(witness))
$(out)/asan/engines.a: $(call objects,asan,$(replica) $(beat) $(link) $(filter) $(witness))
$(out)/tsan/engines.a: $(call objects,tsan,$(replica) $(beat) $(link))
$(out)/fuzz/engines.a: $(call objects,fuzz,$(fuzzed))

$(out)/%/engines.a: Makefile
	@mkdir -p $(@D); rm -f $@
	ar qcs $@ $(filter %.o,$^)

# ---- Programs

libs := -pthread -lssl -lcrypto
plain_suites := $(suites:%=$(out)/plain/%_test)
asan_suites := $(suites:%=$(out)/asan/%_test)
tsan_suites := $(threaded_suites:%=$(out)/tsan/%_test)
replicas := $(out)/asan/holdfast-replica $(out)/tsan/holdfast-replica
fuzzers := $(patsubst test/%.cc,$(out)/%,$(wildcard test/fuzz/*_fuzz.cc))

test_objects = $(call objects,tests,$(harness) $(call files_of,$1))
$(plain_suites): $(out)/plain/%_test: $$(call test_objects,$$*) $(out)/plain/engines.a
	$(gcc) $^ $(libs) -lbpf -o $@

# ASan reuses the plain objects of the tests. The whole library comes first, so that the linker takes
# the instrumented copy of an inline function that both contain.
$(asan_suites): $(out)/asan/%_test: $(out)/asan/engines.a $$(call test_objects,$$*)
	$(asan.cxx) -Wl,--whole-archive $^ -Wl,--no-whole-archive $(libs) -lbpf -o $@

# TSan must see every atomic, so the tests are instrumented too.
threaded_objects = $(call objects,tsan-tests,$(harness) \
  $(filter-out $(call test_files,$(unthreaded)),$(call files_of,$1)))
$(tsan_suites): $(out)/tsan/%_test: $$(call threaded_objects,$$*) $(out)/tsan/engines.a
	$(tsan.cxx) $^ $(libs) -o $@

# The tests of whole mirrors run the engine with sanitizers.
$(replicas): $(out)/%/holdfast-replica: $$(call objects,$$*,$(replica_main)) $(out)/%/engines.a
	$($*.cxx) $^ $(libs) -o $@

$(fuzzers): $(out)/fuzz/%: $(out)/fuzz/test/fuzz/%.o $(out)/fuzz/engines.a
	$(fuzz.cxx) $^ $(libs) -o $@

# ---- Goals

programs := $(patsubst $(out)/%,%,$(plain_suites) $(asan_suites) $(tsan_suites) $(replicas) $(fuzzers))
.PHONY: plain asan tsan fuzz list FORCE $(programs)

$(programs): %: $(out)/%
plain asan tsan fuzz: $$(filter $$@/%,$(programs))

# Prints a line for each suite: its name, a tab, and its filter for TSan.
list:
	@printf '%s\t%s\n' $(foreach s,$(suites),$s '$($s.threaded)')
