#pragma once
/* The parts of the kernel's structures that the observer reads. libbpf fills in their offsets. */
#include <linux/types.h>

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)
struct hlist_node {
  struct hlist_node* next;
};
struct hlist_head {
  struct hlist_node* first;
};
struct qstr {
  __u64 hash_len;
  const unsigned char* name;
};
struct super_block {
  __u32 s_dev;
};
struct inode {
  unsigned short i_mode;
  struct hlist_head i_dentry;
};
struct dentry {
  struct dentry* d_parent;
  struct qstr d_name;
  struct super_block* d_sb;
  struct hlist_node d_alias;
};
struct dentry___older {
  union {
    struct hlist_node d_alias;
  } d_u;
};
struct path {
  struct dentry* dentry;
};
struct file {
  unsigned int f_mode;
  struct path f_path;
  struct inode* f_inode;
};
struct fdtable {
  struct file** fd;
};
struct files_struct {
  struct fdtable* fdt;
};
struct kernfs_node {
  const char* name;
  __u64 id;
};
struct cgroup_subsys_state {
  struct cgroup* cgroup;
  struct cgroup_subsys_state* parent;
};
struct cgroup {
  struct cgroup_subsys_state self;
  struct kernfs_node* kn;
};
struct css_set {
  struct cgroup* dfl_cgrp;
};
struct task_struct {
  struct css_set* cgroups;
  struct files_struct* files;
};
struct pt_regs {
  unsigned long di, si, dx, cx, r8, orig_ax; /* x86-64 */
  __u64 regs[31], orig_x0;                   /* arm64 */
  __s32 syscallno;
};
#pragma clang attribute pop

/* The registers with the arguments of a function, and those of a system call. */
#if defined(TARGET_arm64)
#define ARG1 regs[0]
#define ARG2 regs[1]
#define ARG3 regs[2]
#define ARG4 regs[3]
#define ARG5 regs[4]
#define CALL_NUMBER syscallno
#define CALL_ARG1 orig_x0
enum { CALL_OPENAT = 56, CALL_EXECVE = 221, CALL_OPENAT2 = 437 };
/* This architecture has no calls of its own for these. */
enum { CALL_OPEN = CALL_OPENAT, CALL_CREAT = CALL_OPENAT };
#else
#define ARG1 di
#define ARG2 si
#define ARG3 dx
#define ARG4 cx
#define ARG5 r8
#define CALL_NUMBER orig_ax
#define CALL_ARG1 di
enum { CALL_OPEN = 2, CALL_EXECVE = 59, CALL_CREAT = 85, CALL_OPENAT = 257, CALL_OPENAT2 = 437 };
#endif

enum fsnotify_data_type { FSNOTIFY_EVENT_PATH };

#define FS_OPEN 0x20
/* FS_MOVED_FROM, FS_MOVED_TO, FS_CREATE and FS_DELETE */
#define FS_NAME_EVENTS 0x3c0
#define FS_ISDIR 0x40000000
#define FMODE_WRITE 0x2
#define S_ISREG(mode) (((mode)&0170000) == 0100000)

#define OFFSET_OF(type, field) __builtin_preserve_field_info(((type*)0)->field, 0)
