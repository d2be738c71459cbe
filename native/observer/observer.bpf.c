/*
 * Reports the files that the processes of certain units use. It runs within their system calls, so
 * it knows the unit even of a process that is about to end. It never waits, and holds no reference.
 * See docs/decisions/files-are-observed-in-the-kernel.md.
 */
#include <linux/bpf.h>
#include <stdbool.h>

// These need the types above.
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "observer/abi.h"
#include "observer/kernel.bpf.h"

#define RING_BYTES (4 << 20)
#define CGROUP_SLOTS 1024
#define CGROUP_DEPTH_MAX 16
#define PATH_DEPTH_MAX 64
/* After so many files of one directory, one event stands for the rest. */
#define CROWD 512

#define MAP(name, kind, entries, key_type, value_type) \
  struct {                                             \
    __uint(type, kind);                                \
    __uint(max_entries, entries);                      \
    __type(key, key_type);                             \
    __type(value, value_type);                         \
  } name SEC(".maps")

MAP(stems, BPF_MAP_TYPE_HASH, 4096, __u64, __u8);
/* The files that have been reported, and how many they are in each directory. */
MAP(seen, BPF_MAP_TYPE_LRU_HASH, 65536, __u64, __u32);
MAP(scratch, BPF_MAP_TYPE_PERCPU_ARRAY, 1, __u32, struct observer_event);

struct {
  __uint(type, BPF_MAP_TYPE_RINGBUF);
  __uint(max_entries, RING_BYTES);
} events SEC(".maps");

volatile struct observer_state state SEC(".data") = {};
/* A cache of `observed_group`. The lowest bit is set if the group is observed. */
__u64 groups[CGROUP_SLOTS];

static __always_inline struct observer_event* scratch_event(void) {
  const __u32 zero = 0;
  return bpf_map_lookup_elem(&scratch, &zero);
}

static __always_inline __u64 mix(__u64 hash, __u64 word) {
  hash *= 0x9e3779b97f4a7c15;
  return (hash ^ (hash >> 29)) + word;
}

/* Returns where the next string goes. The volatile read keeps the verifier's states few. */
static __always_inline char* end_of(struct observer_event* event) {
  return event->text + (*(volatile __u32*)&event->length & (OBSERVER_TEXT_MAX - 1));
}

/* A string that cannot be read becomes an empty one. */
static __always_inline void advance(struct observer_event* event, long length) {
  event->length += length > 0 ? length : 1;
}

static __always_inline void append(struct observer_event* event, const void* name) {
  advance(event, bpf_probe_read_kernel_str(end_of(event), OBSERVER_NAME_MAX, name));
}

/*
 * Begins an event with the unit of this process: its outermost cgroup that is no slice. So a unit
 * of the same name in a container or in a rehearsal is not mistaken for it. This function and
 * `append_folders` are global, so that the verifier checks each of them only once.
 */
__noinline int begin_with_unit(void) {
  struct observer_event* event = scratch_event();
  if (!event) return false;
  const struct task_struct* task = (void*)bpf_get_current_task();
  const struct cgroup* group = BPF_CORE_READ(task, cgroups, dfl_cgrp);
  const char* unit = 0;
  for (int depth = 0; depth < CGROUP_DEPTH_MAX && group; depth++) {
    const struct kernfs_node* node = BPF_CORE_READ(group, kn);
    if (BPF_CORE_READ(node, id) == state.root_cgroup) {
      event->length = 0;
      append(event, unit);
      return true;
    }
    const char* name = BPF_CORE_READ(node, name);
    const long length = bpf_probe_read_kernel_str(event->text, OBSERVER_NAME_MAX, name);
    __u64 suffix = 0;
    bpf_probe_read_kernel(&suffix, sizeof ".slice", name + length - sizeof ".slice");
    if (suffix != *(const __u64*)".slice\0") unit = name;
    group = BPF_CORE_READ(group, self.parent, cgroup);
  }
  return false;
}

__noinline int append_folders(__u64 innermost) {
  struct observer_event* event = scratch_event();
  if (!event) return false;
  const struct dentry* folder = (void*)innermost;
  for (int depth = 0; depth < PATH_DEPTH_MAX; depth++) {
    const struct dentry* parent = BPF_CORE_READ(folder, d_parent);
    if (parent == folder) return true;
    append(event, BPF_CORE_READ(folder, d_name.name));
    folder = parent;
  }
  return false;
}

/* Returns a number for this process's cgroup in this epoch, or 0 if it is not observed. */
static __always_inline __u64 observed_group(void) {
  const __u64 id = bpf_get_current_cgroup_id();
  const __u64 tag = (id << 24 | (state.epoch & 0xffffff)) << 1;
  volatile __u64* slot = &groups[id % CGROUP_SLOTS];
  __u64 known = *slot;
  if ((known & ~1ull) != tag) {
    /* The exchange is a barrier, so the stems are at least as new as the epoch. */
    __sync_lock_test_and_set(slot, 0);
    const struct observer_event* event = scratch_event();
    const __u64 stem = event && begin_with_unit() ? observer_stem(event->text) : 0;
    known = tag;
    const __u8* is_observed = bpf_map_lookup_elem(&stems, &stem);
    if (is_observed) known += *is_observed;
    *slot = known;
  }
  return known & 1 ? known : 0;
}

static __always_inline const struct pt_regs* call_registers(void) {
  return (void*)bpf_task_pt_regs(bpf_get_current_task_btf());
}

/* Returns the path that the process has given to this system call, with its symbolic links. */
static __always_inline const void* given_path(void) {
  const struct pt_regs* regs = call_registers();
  if (!bpf_core_field_exists(regs->CALL_NUMBER)) return 0;
  const long call = regs->CALL_NUMBER;
  if (call == CALL_OPENAT || call == CALL_OPENAT2) return (void*)BPF_CORE_READ(regs, ARG2);
  return call == CALL_OPEN || call == CALL_EXECVE ? (void*)BPF_CORE_READ(regs, CALL_ARG1) : 0;
}

/* While systemd sets up the directories and the output of a program, it is called "(program)". */
static __always_inline bool is_systemd(void) {
  char name[16];
  return bpf_get_current_comm(name, sizeof name) == 0 && name[0] == '(';
}

static __noinline bool send(const struct dentry* folder, const void* name, bool is_write) {
  struct observer_event* event = scratch_event();
  if (!event || !begin_with_unit()) return false;
  event->device = BPF_CORE_READ(folder, d_sb, s_dev);
  event->is_write = is_write;
  const void* given = given_path();
  advance(event, bpf_probe_read_user_str(end_of(event), OBSERVER_NAME_MAX, given));
  append(event, name);
  if (!append_folders((__u64)folder) || event->length >= OBSERVER_TEXT_MAX) return false;
  const __u64 size = __builtin_offsetof(struct observer_event, text) +
                     (*(volatile __u32*)&event->length & (OBSERVER_TEXT_MAX - 1));
  /* The reader comes by every second. Waking it would cost more than everything else. */
  const bool is_urgent = bpf_ringbuf_query(&events, BPF_RB_AVAIL_DATA) > RING_BYTES / 16;
  const __u64 flags = is_urgent ? BPF_RB_FORCE_WAKEUP : BPF_RB_NO_WAKEUP;
  return bpf_ringbuf_output(&events, event, size, flags) == 0;
}

static __always_inline void report(__u64 group, const struct dentry* folder,
                                   const struct qstr* name, __u64 hash, bool is_write) {
  const __u64 folder_key = mix(group, (__u64)folder + is_write);
  const __u64 key = mix(folder_key, hash);
  if (bpf_map_lookup_elem(&seen, &key)) return;
  const __u32* before = bpf_map_lookup_elem(&seen, &folder_key);
  const __u32 count = before ? *before + 1 : 1;
  if (count > CROWD || (is_write && is_systemd())) return;
  const unsigned char many[] = {'*', 0};
  if (send(folder, count < CROWD ? BPF_CORE_READ(name, name) : many, is_write)) {
    bpf_map_update_elem(&seen, &key, &count, BPF_ANY);
    bpf_map_update_elem(&seen, &folder_key, &count, BPF_ANY);
  } else {
    __sync_fetch_and_add(&state.lost, 1);
  }
}

/* Reads two aligned words of a structure. If they are close, one call does, at half the cost. */
static __always_inline void read_both(const void* base, __u64 a, __u64 b, __u64 words[2]) {
  __u64 block[12];
  const __u64 first = a < b ? a : b, size = (a < b ? b - a : a - b) + 8;
  if (size <= sizeof block) {
    bpf_probe_read_kernel(block, size, base + first);
    words[0] = block[(a - first) / 8];
    words[1] = block[(b - first) / 8];
  } else {
    bpf_probe_read_kernel(&words[0], 8, base + a);
    bpf_probe_read_kernel(&words[1], 8, base + b);
  }
}

/* Opening for writing counts as writing. That covers mmap, and leaves write(2) alone. */
static __always_inline void report_open(__u64 group, const struct file* file) {
  const __u64 mode_at = OFFSET_OF(struct file, f_mode);
  __u64 words[2];
  read_both(file, mode_at & ~7, OFFSET_OF(struct file, f_path.dentry), words);
  const bool is_write = words[0] >> (mode_at & 7) * 8 & FMODE_WRITE;
  const struct dentry* entry = (void*)words[1];
  read_both(entry, OFFSET_OF(struct dentry, d_parent), OFFSET_OF(struct dentry, d_name.hash_len),
            words);
  report(group, (void*)words[0], &entry->d_name, words[1], is_write);
}

/* A directory has exactly one entry. */
static __always_inline const struct dentry* entry_of(const struct inode* folder) {
  const void* alias = BPF_CORE_READ(folder, i_dentry.first);
  if (!alias) return 0;
  if (bpf_core_field_exists(((struct dentry*)0)->d_alias)) {
    return alias - OFFSET_OF(struct dentry, d_alias);
  }
  return alias - OFFSET_OF(struct dentry___older, d_u.d_alias);
}

/* Takes the arguments of the kernel's function fsnotify(). */
static __always_inline int notice(__u32 mask, const void* data, __u32 type, const struct inode* dir,
                                  const struct qstr* name) {
  const bool is_open = (mask & (FS_OPEN | FS_ISDIR)) == FS_OPEN &&
                       type == bpf_core_enum_value(enum fsnotify_data_type, FSNOTIFY_EVENT_PATH);
  if (!is_open && !(mask & FS_NAME_EVENTS)) return 0;
  const __u64 group = observed_group();
  if (!group) return 0;
  if (is_open) {
    report_open(group, data - OFFSET_OF(struct file, f_path));
  } else {
    const struct dentry* folder = entry_of(dir);
    if (folder) report(group, folder, name, BPF_CORE_READ(name, hash_len), true);
  }
  return 0;
}

/* The process attaches the first of these three that the kernel offers. */

SEC("raw_tp/fsnotify")
int tracepoint(const __u64* args) {
  return notice(args[0], (void*)args[1], args[2], (void*)args[3], (void*)args[4]);
}

SEC("kprobe/fsnotify")
int kprobe(const struct pt_regs* regs) {
  return notice(regs->ARG1, (void*)regs->ARG2, regs->ARG3, (void*)regs->ARG4, (void*)regs->ARG5);
}

/* This sees only opens, and adds to the time of every system call. */
SEC("raw_tp/sys_exit")
int syscalls(const __u64* args) {
  const long fd = args[1], call = call_registers()->CALL_NUMBER;
  const bool is_open =
      call == CALL_OPENAT || call == CALL_OPEN || call == CALL_CREAT || call == CALL_OPENAT2;
  const __u64 group = is_open && fd >= 0 ? observed_group() : 0;
  if (!group) return 0;
  const struct task_struct* task = (void*)bpf_get_current_task();
  const struct file* file = 0;
  bpf_probe_read_kernel(&file, sizeof file, BPF_CORE_READ(task, files, fdt, fd) + fd);
  if (S_ISREG(BPF_CORE_READ(file, f_inode, i_mode))) report_open(group, file);
  return 0;
}

/* The kernel requires a license that it considers GPL-compatible. This file is dual-licensed. */
char observer_license[] SEC("license") = "GPL";
