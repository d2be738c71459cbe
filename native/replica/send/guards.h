#pragma once
#include <mutex>

namespace holdfast::replica {

/**
 * The link's locks have types of their own, so that a function that needs one can ask for the lock
 * as an argument, and the compiler checks that its caller holds it. They are taken in this order:
 * the superblock's lock, the append lock, and then the turn to send or the lock of the waiting
 * callers.
 */
struct SuperMutex : std::mutex {};
using SuperLock = std::lock_guard<SuperMutex>;

/** Keeps epochs in order: nothing is appended while one begins. */
struct AppendMutex : std::mutex {};
using AppendLock = std::lock_guard<AppendMutex>;

}  // namespace holdfast::replica
