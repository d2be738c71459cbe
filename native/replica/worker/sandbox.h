#pragma once

namespace holdfast::replica {

/**
 * Runs a command in its own PID, mount, network, IPC and UTS namespaces, in which every local file
 * system is an overlay whose changes are discarded. Sockets, pipes and locks belong to an inode, so
 * those of the server cannot be reached through an overlay.
 *
 * `line` has the form of a request: `sandbox memory=BYTES dir=PATH… address=IP… scratch= state=`.
 * Changes are kept in that much memory. With `scratch`, those in each `dir` go to that folder
 * instead, which is created and removed, and must not share a file system with a `dir` or `state`.
 * The addresses are given to the loopback device, which is the only one.
 *
 * Each pair of `substitute=FOLDER for=PATH` shows a folder at another path. It has no overlay, so
 * the changes go to that folder.
 *
 * With `systemd=PROGRAM`, the sandbox also has user and cgroup namespaces, and the caller must be
 * in a delegated control group. The command then sets up the network itself, prepares the view, and
 * sends SIGUSR1 to process 1, which becomes that program.
 *
 * Prints the pid of the sandbox's first process, whose death ends all others, and waits for a byte
 * on stdin before it looks at any `dir`. Everything ends with the command, or when stdin is closed.
 * Returns 3 if the sandbox could not be made; stderr then says why.
 *
 * `enter pid=PID systemd=` instead runs the command in an existing sandbox, with the caller's
 * terminal, streams and working directory. It returns the command's status as a shell would.
 */
int run_sandbox(const char* line, char** command);

}  // namespace holdfast::replica
