#pragma once
/* What the observer's BPF programs share with their process. */
#include <linux/types.h>

#define OBSERVER_NAME_MAX 256
#define OBSERVER_TEXT_MAX 4096

struct observer_state {
  /* The cgroup below which this server's systemd keeps its units. */
  __u64 root_cgroup;
  /* Each file is reported once in an epoch. */
  __u64 epoch;
  __u64 lost;
};

struct observer_event {
  /* The file system, as the kernel numbers it: 12 bits major, 20 bits minor. */
  __u32 device;
  __u32 is_write;
  __u32 length;
  /*
   * Strings that end with a zero: the unit, the path by which the file was opened, and the names
   * from the file up to the root of its file system. The name "*" stands for many files.
   */
  char text[OBSERVER_TEXT_MAX + OBSERVER_NAME_MAX];
};

/* Hashes the beginning of a unit's name, which all instances of a template have in common. */
static inline __u64 observer_stem(const char* unit) {
  __u64 hash = 0;
  for (int i = 0; i < 24 && unit[i] != 0 && unit[i] != '@' && unit[i] != '.'; i++) {
    hash = hash * 131 + (unsigned char)unit[i];
  }
  return hash;
}
