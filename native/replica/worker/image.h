#pragma once
#include <cstdint>
#include <string>

#include "common/fd.h"

/**
 * The image of a volume: a file with an ext4 file system, whose folder `files` is what the
 * application sees (docs/internals/volumes.md). Only short commands use these functions, so a
 * failure prints its reason on stderr and ends the process.
 */
namespace holdfast::replica::image {

inline constexpr const char* file_name = "volume.img";
inline constexpr const char* draft_name = "volume.new";
inline constexpr const char* root_name = "files";
inline constexpr uint32_t block_size = 4096;

/** Exit codes. Another attempt cannot change a refusal. */
inline constexpr int failed = 3, refused = 4;

[[noreturn]] void give_up(const std::string& why, int code = failed);
/** Gives up unless `done`, with the text of errno. */
void require(bool done, const std::string& what);

/** Hides the further mounts of this thread from the rest of the server. */
void leave_mount_namespace();

/** Opens an image that only root can have written. The result is not valid if there is none. */
Fd open_file(const std::string& path, int flags);

/** A loop device, which ends by itself when it is neither open nor mounted. */
struct Loop {
  std::string path;
  Fd device;

  /**
   * Refuses an image that another loop device of ours still has. Some programs expect direct I/O to
   * work in units of 512 bytes.
   */
  static Loop attach(const Fd& file, uint32_t sector_size = 512);
  /** Opens the loop device with this minor number. */
  static Loop find(uint32_t minor);
};

/** Returns a mount of the whole file system that is attached nowhere. `flags` are MOUNT_ATTR_*. */
Fd mount_whole(const Loop& loop, unsigned flags = 0);
/** Returns such a mount of the application's folder. It needs a folder to work in, and leaves it.
 */
Fd mount_files(const Loop& loop, const std::string& scratch, unsigned flags);
/** Returns a copy of the mount of `dir`, without the mounts below it. */
Fd copy_mount(const std::string& dir, unsigned flags);
/** Attaches one of these mounts at a directory. */
void attach(const Fd& mount, const std::string& dir);

/** Makes all further calls of a file system fail, after writing what it still can if `flushes`. */
void shut_down(const Fd& folder, bool flushes);

/**
 * Returns a file that begins as a copy of `original`, and keeps its changes in memory. A new
 * process serves it until it is closed. It can be read and written only in whole blocks.
 */
Fd open_overlay(const Fd& original);

/**
 * Runs `holdfast-replica --volume LINE [PROGRAM ARGUMENT…]`. The line has the form of a request:
 *
 *   prepare store= dir=             creates both folders, or refuses to bypass or hide files
 *   mount store= dir= bytes=        mounts the image, after creating it if there is none
 *   unmount dir= state= index=      removes that mount, and leaves the guard with this index
 *   guard store= dir= state= index= only raises that guard, if there is an image
 *   watch dir=                      flushes every second, and prints the space, until stdin ends
 *   keep worker=                    holds that process's FUSE connections, even after stdin ends
 *   grow store= dir= bytes=         reserves all blocks, and enlarges the mounted file system
 *   show store=… dir=…              runs the program with the images of a view mounted read-only
 *   copy store= dir= [bytes=]       runs the program with `dir` at ./plain, the image at ./volume
 */
int run_command(const char* line, char** program);

}  // namespace holdfast::replica::image
