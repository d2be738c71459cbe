/**
 * The package `cap` always makes the device promiscuous, which would let in the very frames whose
 * absence a trace should show. It also hides the kernel's timestamps and its count of lost frames.
 * This addon is loaded before it with RTLD_GLOBAL, and so wraps two of its calls to libpcap. A
 * process can have one capture.
 */
#include <dlfcn.h>
#include <napi.h>
#include <pcap/pcap.h>

namespace {

/* Enough for a frame of the usual MTU. Each frame takes this much of the kernel's buffer. */
constexpr int snapshot_bytes = 1600;

pcap_t* active = nullptr;
pcap_handler deliver = nullptr;
pcap_pkthdr current{};

template <typename Function>
Function* original(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

void keep_header(u_char* user, const pcap_pkthdr* header, const u_char* bytes) {
  current = *header;
  deliver(user, header, bytes);
}

/* () => { wallUs, length } of the frame that `cap` is delivering. */
Napi::Value header(const Napi::CallbackInfo& call) {
  Napi::Object result = Napi::Object::New(call.Env());
  result.Set("wallUs", static_cast<double>(current.ts.tv_sec * 1'000'000 + current.ts.tv_usec));
  result.Set("length", current.len);
  return result;
}

/* () => the number of frames for which the buffer had no room. The capture must still be open. */
Napi::Value lost(const Napi::CallbackInfo& call) {
  pcap_stat counts{};
  if (active == nullptr || pcap_stats(active, &counts) != 0) {
    Napi::Error::New(call.Env(), "libpcap has no statistics").ThrowAsJavaScriptException();
  }
  return Napi::Number::New(call.Env(), counts.ps_drop);
}

Napi::Object init(Napi::Env env, Napi::Object exports) {
  exports.Set("header", Napi::Function::New(env, header));
  exports.Set("lost", Napi::Function::New(env, lost));
  return exports;
}

}  // namespace

extern "C" [[gnu::visibility("default")]] int pcap_activate(pcap_t* capture) {
  active = capture;
  pcap_set_promisc(capture, 0);
  pcap_set_snaplen(capture, snapshot_bytes);
  pcap_set_immediate_mode(capture, 1);
  return original<decltype(pcap_activate)>("pcap_activate")(capture);
}

extern "C" [[gnu::visibility("default")]] int pcap_dispatch(pcap_t* capture, int count,
                                                            pcap_handler handler, u_char* user) {
  static const auto dispatch = original<decltype(pcap_dispatch)>("pcap_dispatch");
  deliver = handler;
  return dispatch(capture, count, keep_header, user);
}

NODE_API_MODULE(capture, init)
