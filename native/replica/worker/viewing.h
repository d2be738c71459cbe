#pragma once
#include "replica/worker/role.h"

/**
 * How a program gets a view (view/view.h). `holdfast-replica --view` sends the request `view` to
 * the control socket, and that connection belongs to the view from then on:
 *
 *   engine:   `ok time_ms= lsn= epoch= peer= dir=… flags=… context=…`, once the moment is pinned
 *   command:  the /dev/fuse descriptor of each directory, in messages of store.h
 *   command:  the end of its input, when the program has exited
 *   engine:   `ended reason= text= saved_bytes= memory_bytes=`, then or at any time before
 */
namespace holdfast::replica {

class View;
class Views;
struct ViewOptions;

// viewing.cc: the engine's side

/** Reads `view local=1 memory=BYTES`, both of which are optional. */
Failure parse_view(const Request& request, ViewOptions& out);

/** Serves a view on a thread of its own, for which nobody waits. `ok` is the answer, without LSN.
 */
void serve_view(std::shared_ptr<Views> views, std::shared_ptr<View> view, Fd client, Line ok);

/** Sends a line, unless that would mean waiting. */
void send_line(const Fd& socket, const std::string& line);

/** Takes `client` unless it fails. `role` must come from `make_second_role`. */
Failure view_second(Role& role, const Request& request, Fd& client);

// view_command.cc

/**
 * Runs a program in a mount namespace that has a view at the paths of the replicated directories.
 * `line` is `view control=SOCKET report=FD signal=N local=1 memory=BYTES`, and
 * docs/internals/views.md describes it. Returns the program's exit code, or 125 if the view was
 * refused or ended early.
 */
int run_in_view(const char* line, char** command);

}  // namespace holdfast::replica
