#include <napi.h>
#include <uv.h>

#include <csignal>
#include <cstring>

#include "process/spawn.h"

/** process.node exports one function, `spawn`. TypeScript has checked the types of its arguments.
 */
namespace {

using namespace holdfast;

/** Waits in the event loop for the end of a child, reports it, and then deletes itself. */
class Waiter {
 public:
  /** Returns 0, or an error number if the event loop cannot watch the child. */
  static int watch(Napi::Function on_end, process::Child child) {
    auto* waiter = new Waiter(on_end, std::move(child));
    uv_loop_t* loop = nullptr;
    napi_get_uv_event_loop(on_end.Env(), &loop);
    if (const int error = uv_poll_init(loop, &waiter->poll_, waiter->child_.ended.get())) {
      delete waiter;
      return -error;
    }
    waiter->poll_.data = waiter;
    uv_poll_start(&waiter->poll_, UV_READABLE,
                  [](uv_poll_t* poll, int, int) { static_cast<Waiter*>(poll->data)->report(); });
    return 0;
  }

 private:
  Waiter(Napi::Function on_end, process::Child child)
      : child_(std::move(child)),
        on_end_(Napi::Persistent(on_end)),
        context_(on_end.Env(), "holdfast:process") {}

  void report() {
    uv_close(reinterpret_cast<uv_handle_t*>(&poll_),
             [](uv_handle_t* handle) { delete static_cast<Waiter*>(handle->data); });
    const process::End end = process::reap(child_.pid);
    const Napi::Env env = on_end_.Env();
    const Napi::HandleScope scope(env);
    on_end_.MakeCallback(env.Global(),
                         {Napi::Number::New(env, end.exit), Napi::Number::New(env, end.signal)},
                         context_);
  }

  process::Child child_;
  Napi::FunctionReference on_end_;
  Napi::AsyncContext context_;
  uv_poll_t poll_{};
};

std::string text_of(const Napi::Value& value) {
  return value.As<Napi::String>().Utf8Value();
}

std::vector<std::string> words_of(const Napi::Value& value) {
  const auto list = value.As<Napi::Array>();
  std::vector<std::string> words;
  for (uint32_t i = 0; i < list.Length(); i++) words.push_back(text_of(list.Get(i)));
  return words;
}

/**
 * spawn(file, args, env, cwd, output, onEnd): returns the process id, or a negative error number.
 * onEnd(exit, signal) must not throw.
 */
Napi::Value spawn(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  auto child = process::spawn({text_of(info[0]), words_of(info[1]), words_of(info[2]),
                               text_of(info[3]), info[4].As<Napi::Number>().Int32Value()});
  if (!child.ok()) return Napi::Number::New(env, -child.error);
  const pid_t pid = child.value.pid;
  const int error = Waiter::watch(info[5].As<Napi::Function>(), std::move(child.value));
  if (error == 0) return Napi::Number::New(env, pid);
  kill(-pid, SIGKILL);
  process::reap(pid);
  return Napi::Number::New(env, -error);
}

Napi::Object init(Napi::Env env, Napi::Object exports) {
  exports.Set("spawn", Napi::Function::New(env, spawn));
  return exports;
}

}  // namespace

NODE_API_MODULE(process, init)
