#include <napi.h>
#include <sys/socket.h>
#include <uv.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <memory>
#include <optional>

#include "link/announce.h"
#include "link/engine.h"
#include "link/monitor.h"
#include "link/notify.h"
#include "link/routes.h"
#include "link/sockets.h"
#include "link/tap.h"
#include "link/tickle.h"

/**
 * link.node exports Link and FrameSocket. TypeScript has already checked the types and ranges of
 * all arguments, and addresses and MACs are parsed here. Failures are thrown as Errors with `errno`
 * and `syscall`.
 */
namespace {

using namespace holdfast;
using link::Address;
using link::Mac;

constexpr napi_type_tag link_tag = {0x3b5e0a9f6e2d4b71, 0x9c0fd2a8471b6e55};
/**
 * The number of events passed to JavaScript per turn, so that many events at once do not block the
 * event loop.
 */
constexpr uint32_t events_per_turn = 64;

Napi::Error error_of(Napi::Env env, int error, const char* call) {
  Napi::Error thrown = Napi::Error::New(env, std::string(call) + ": " + strerror(error));
  thrown.Set("errno", Napi::Number::New(env, error));
  thrown.Set("syscall", Napi::String::New(env, call));
  return thrown;
}

/** Returns true if the result is a success. Otherwise, throws a JavaScript error. */
template <typename T>
bool check(Napi::Env env, const Result<T>& result) {
  if (!result.ok()) error_of(env, result.error, result.call).ThrowAsJavaScriptException();
  return result.ok();
}

std::string text_of(const Napi::Value& value) {
  return value.As<Napi::String>().Utf8Value();
}

/**
 * Runs `work` on a libuv thread. Then settles a promise, with the value that `convert` creates from
 * the result.
 */
template <typename T>
class Task : public Napi::AsyncWorker {
 public:
  using Work = std::function<Result<T>()>;
  using Convert = std::function<Napi::Value(Napi::Env, const T&)>;

  Task(Napi::Env env, Work work, Convert convert)
      : Napi::AsyncWorker(env),
        deferred_(Napi::Promise::Deferred::New(env)),
        work_(std::move(work)),
        convert_(std::move(convert)) {}

  static Napi::Value run(Napi::Env env, Work work, Convert convert) {
    auto* task = new Task(env, std::move(work), std::move(convert));
    const Napi::Promise promise = task->deferred_.Promise();
    task->Queue();  // deletes itself when done
    return promise;
  }

  void Execute() override { result_ = work_(); }
  void OnOK() override {
    const Napi::Env env = Env();
    if (result_.ok()) {
      deferred_.Resolve(convert_(env, result_.value));
    } else {
      deferred_.Reject(error_of(env, result_.error, result_.call).Value());
    }
  }

 private:
  Napi::Promise::Deferred deferred_;
  Work work_;
  Convert convert_;
  Result<T> result_;
};

class Link : public Napi::ObjectWrap<Link> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "Link",
                       {InstanceMethod<&Link::devices>("devices"),
                        InstanceMethod<&Link::addresses>("addresses"),
                        InstanceMethod<&Link::add_address>("addAddress"),
                        InstanceMethod<&Link::remove_address>("removeAddress"),
                        InstanceMethod<&Link::add_idle_device>("addIdleDevice"),
                        InstanceMethod<&Link::allow_mac>("allowMac"),
                        InstanceMethod<&Link::disallow_mac>("disallowMac"),
                        InstanceMethod<&Link::announce>("announce"),
                        InstanceMethod<&Link::probe>("probe"),
                        InstanceMethod<&Link::ask>("ask"),
                        InstanceMethod<&Link::reset_connections>("resetConnections"),
                        InstanceMethod<&Link::connections>("connections"),
                        InstanceMethod<&Link::tickle>("tickle"),
                        InstanceMethod<&Link::switch_device>("switchDevice"),
                        InstanceMethod<&Link::forget_unresolved>("forgetUnresolved"),
                        InstanceMethod<&Link::routes>("routes"),
                        InstanceMethod<&Link::change_route>("changeRoute"),
                        InstanceMethod<&Link::change_rule>("changeRule"),
                        InstanceMethod<&Link::watch>("watch"),
                        InstanceMethod<&Link::close>("close")});
  }

  explicit Link(const Napi::CallbackInfo& info) : Napi::ObjectWrap<Link>(info) {
    info.This().As<Napi::Object>().TypeTag(&link_tag);
  }
  ~Link() override { shut_down(); }

 private:
  /**
   * Returns the address in argument `index`. If it is not an address, throws an error and returns
   * nothing.
   */
  static std::optional<Address> address_in(const Napi::CallbackInfo& info, size_t index) {
    const Address address = link::parse_address(text_of(info[index]));
    if (address.family != 0) return address;
    error_of(info.Env(), EINVAL, "inet_pton").ThrowAsJavaScriptException();
    return {};
  }

  static std::optional<Mac> mac_in(const Napi::CallbackInfo& info, size_t index) {
    Mac mac;
    if (link::parse_mac(text_of(info[index]), mac)) return mac;
    error_of(info.Env(), EINVAL, "mac").ThrowAsJavaScriptException();
    return {};
  }

  /** devices(): returns [{index, name, mac, up, mtu}]. */
  Napi::Value devices(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    const auto result = engine_.devices();
    if (!check(env, result)) return env.Undefined();
    Napi::Array list = Napi::Array::New(env, result.value.size());
    for (uint32_t i = 0; i < result.value.size(); i++) {
      const link::Device& device = result.value[i];
      Napi::Object each = Napi::Object::New(env);
      each.Set("index", device.index);
      each.Set("name", device.name);
      each.Set("mac", link::to_text(device.mac));
      each.Set("up", device.up);
      each.Set("mtu", device.mtu);
      list.Set(i, each);
    }
    return list;
  }

  /** addresses(): returns [{index, addr, prefix}], where `index` is that of the device. */
  Napi::Value addresses(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    const auto result = engine_.addresses();
    if (!check(env, result)) return env.Undefined();
    Napi::Array list = Napi::Array::New(env, result.value.size());
    for (uint32_t i = 0; i < result.value.size(); i++) {
      const link::DeviceAddress& found = result.value[i];
      Napi::Object each = Napi::Object::New(env);
      each.Set("index", found.index);
      each.Set("addr", link::to_text(found.address));
      each.Set("prefix", static_cast<uint32_t>(found.prefix));
      list.Set(i, each);
    }
    return list;
  }

  /** addAddress(device, addr, prefix, isRouted) */
  Napi::Value add_address(const Napi::CallbackInfo& info) {
    const auto address = address_in(info, 1);
    if (!address) return info.Env().Undefined();
    const auto prefix = static_cast<uint8_t>(info[2].As<Napi::Number>().Uint32Value());
    check(info.Env(), engine_.add_address(text_of(info[0]), *address, prefix, info[3].ToBoolean()));
    return info.Env().Undefined();
  }

  /** removeAddress(device, addr, prefix) */
  Napi::Value remove_address(const Napi::CallbackInfo& info) {
    const auto address = address_in(info, 1);
    if (!address) return info.Env().Undefined();
    const auto prefix = static_cast<uint8_t>(info[2].As<Napi::Number>().Uint32Value());
    check(info.Env(), engine_.remove_address(text_of(info[0]), *address, prefix));
    return info.Env().Undefined();
  }

  /** addIdleDevice(device) */
  Napi::Value add_idle_device(const Napi::CallbackInfo& info) {
    check(info.Env(), link::add_idle_device(text_of(info[0])));
    return info.Env().Undefined();
  }

  /** allowMac(device, mac): returns 'fdb', 'promiscuous' or 'before'. See Allowed. */
  Napi::Value allow_mac(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    const auto mac = mac_in(info, 1);
    if (!mac) return env.Undefined();
    const auto result = engine_.allow_mac(text_of(info[0]), *mac);
    if (!check(env, result)) return env.Undefined();
    static constexpr const char* names[] = {"fdb", "promiscuous", "before"};
    return Napi::String::New(env, names[static_cast<size_t>(result.value)]);
  }

  /** disallowMac(device, mac) */
  Napi::Value disallow_mac(const Napi::CallbackInfo& info) {
    const auto mac = mac_in(info, 1);
    if (mac) check(info.Env(), engine_.disallow_mac(text_of(info[0]), *mac));
    return info.Env().Undefined();
  }

  /** announce(device, addr, mac) */
  Napi::Value announce(const Napi::CallbackInfo& info) {
    const auto address = address_in(info, 1);
    if (!address) return info.Env().Undefined();
    const auto mac = mac_in(info, 2);
    if (mac) check(info.Env(), link::announce(announcer_, text_of(info[0]), *address, *mac));
    return info.Env().Undefined();
  }

  /** probe(device, addr, timeoutMs): returns a promise of a MAC or null. */
  Napi::Value probe(const Napi::CallbackInfo& info) {
    const auto address = address_in(info, 1);
    if (!address) return info.Env().Undefined();
    const std::string device = text_of(info[0]);
    const int timeout_ms = info[2].As<Napi::Number>().Int32Value();
    return Task<std::optional<Mac>>::run(
        info.Env(), [=, at = *address] { return link::probe(device, at, timeout_ms); },
        mac_or_null);
  }

  static Napi::Value mac_or_null(Napi::Env env, const std::optional<Mac>& mac) {
    if (!mac) return env.Null();
    return Napi::String::New(env, link::to_text(*mac));
  }

  /**
   * ask(device, from, target, timeoutMs, via): returns a promise of a MAC or null. If `via` is
   * null, asks all hosts.
   */
  Napi::Value ask(const Napi::CallbackInfo& info) {
    const auto from = address_in(info, 1);
    if (!from) return info.Env().Undefined();
    const auto target = address_in(info, 2);
    if (!target) return info.Env().Undefined();
    const std::string device = text_of(info[0]);
    const int timeout_ms = info[3].As<Napi::Number>().Int32Value();
    std::optional<Mac> via;
    if (info[4].IsString() && !(via = mac_in(info, 4))) return info.Env().Undefined();
    return Task<std::optional<Mac>>::run(
        info.Env(),
        [=, own = *from, at = *target] { return link::ask(device, own, at, timeout_ms, via); },
        mac_or_null);
  }

  /** resetConnections(addr): returns a promise of the number of connections ended. */
  Napi::Value reset_connections(const Napi::CallbackInfo& info) {
    const auto address = address_in(info, 0);
    if (!address) return info.Env().Undefined();
    return Task<int>::run(
        info.Env(), [at = *address] { return link::reset_connections(at); },
        [](Napi::Env env, const int& count) -> Napi::Value {
          return Napi::Number::New(env, count);
        });
  }

  /** connections(reset, ...addrs): returns a promise of {lists, reset, cpuMs}. */
  Napi::Value connections(const Napi::CallbackInfo& info) {
    const bool reset = info[0].As<Napi::Boolean>().Value();
    std::vector<Address> addresses;
    for (size_t i = 1; i < info.Length(); i++) {
      const auto address = address_in(info, i);
      if (!address) return info.Env().Undefined();
      addresses.push_back(*address);
    }
    return Task<link::Connections>::run(
        info.Env(), [=] { return link::connections(addresses, reset); }, connections_of);
  }

  static Napi::Value connections_of(Napi::Env env, const link::Connections& found) {
    Napi::Array lists = Napi::Array::New(env, found.lists.size());
    for (uint32_t i = 0; i < found.lists.size(); i++) {
      Napi::Uint8Array list = Napi::Uint8Array::New(env, found.lists[i].size());
      std::copy(found.lists[i].begin(), found.lists[i].end(), list.Data());
      lists.Set(i, list);
    }
    Napi::Object all = Napi::Object::New(env);
    all.Set("lists", lists);
    all.Set("reset", found.reset);
    all.Set("cpuMs", found.cpu_ms);
    return all;
  }

  /** tickle(addr, list): returns the number of clients to which segments were sent. */
  Napi::Value tickle(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    const auto address = address_in(info, 0);
    if (!address) return env.Undefined();
    const auto list = info[1].As<Napi::Uint8Array>();
    const auto result = link::tickle(*address, {list.Data(), list.ByteLength()});
    if (!check(env, result)) return env.Undefined();
    return Napi::Number::New(env, result.value);
  }

  /** switchDevice(device, on): returns whether that changed anything. */
  Napi::Value switch_device(const Napi::CallbackInfo& info) {
    const bool on = info[1].As<Napi::Boolean>().Value();
    return changed(info.Env(), engine_.switch_device(text_of(info[0]), on));
  }

  /** forgetUnresolved(device) */
  Napi::Value forget_unresolved(const Napi::CallbackInfo& info) {
    check(info.Env(), engine_.forget_unresolved(text_of(info[0])));
    return info.Env().Undefined();
  }

  /** routes(table): returns [{index, to, prefix, gateway}]. */
  Napi::Value routes(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    const auto result = routes_.list(info[0].As<Napi::Number>().Uint32Value());
    if (!check(env, result)) return env.Undefined();
    Napi::Array list = Napi::Array::New(env, result.value.size());
    for (uint32_t i = 0; i < result.value.size(); i++) {
      const link::Route& route = result.value[i];
      Napi::Object each = Napi::Object::New(env);
      each.Set("index", route.index);
      each.Set("to", link::to_text(route.to));
      each.Set("prefix", static_cast<uint32_t>(route.prefix));
      each.Set("gateway", link::to_text(route.gateway));
      list.Set(i, each);
    }
    return list;
  }

  /**
   * changeRoute(device, table, to, prefix, gateway, change): `change` is a number of RouteChange,
   * and `gateway` is empty for a network on the device itself. Returns whether anything changed.
   */
  Napi::Value change_route(const Napi::CallbackInfo& info) {
    const auto to = address_in(info, 2);
    if (!to) return info.Env().Undefined();
    const auto prefix = static_cast<uint8_t>(info[3].As<Napi::Number>().Uint32Value());
    const link::Route route{0, *to, prefix, link::parse_address(text_of(info[4]))};
    const auto change = static_cast<link::RouteChange>(info[5].As<Napi::Number>().Uint32Value());
    const uint32_t table = info[1].As<Napi::Number>().Uint32Value();
    return changed(info.Env(), routes_.change_route(text_of(info[0]), table, route, change));
  }

  /** changeRule(addr, table, on): returns whether anything changed. */
  Napi::Value change_rule(const Napi::CallbackInfo& info) {
    const auto from = address_in(info, 0);
    if (!from) return info.Env().Undefined();
    const uint32_t table = info[1].As<Napi::Number>().Uint32Value();
    const bool on = info[2].As<Napi::Boolean>().Value();
    return changed(info.Env(), routes_.change_rule(*from, table, on));
  }

  static Napi::Value changed(Napi::Env env, const Result<bool>& result) {
    if (!check(env, result)) return env.Undefined();
    return Napi::Boolean::New(env, result.value);
  }

  /** watch(listener): from now on, calls listener(events). See hand_over for the events. */
  Napi::Value watch(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    if (monitor_) return env.Undefined();
    monitor_ = std::make_unique<link::Monitor>();
    // The queue has two places: one for the running call, and one for a call that handles
    // everything that arrives in the meantime.
    doorbell_ = Napi::ThreadSafeFunction::New(env, info[0].As<Napi::Function>(), "hf-link", 2, 1);
    doorbell_.Unref(env);
    // Add this hook after creating the doorbell: hooks run in reverse order, and the thread must
    // end before the doorbell is destroyed.
    napi_add_env_cleanup_hook(env, on_teardown, this);
    hooked_ = true;
    env_ = env;
    const Result<int> started = monitor_->start([this] {
      doorbell_.NonBlockingCall([this](Napi::Env at, Napi::Function listener) {
        if (static_cast<napi_env>(at) != nullptr) hand_over(at, listener);
      });
    });
    if (!check(env, started)) shut_down();
    return env.Undefined();
  }

  /**
   * Passes the waiting events to the listener, as {kind: 'link'|'addr'|'overrun'|'tc', on, index,
   * device, addr}.
   */
  void hand_over(Napi::Env env, Napi::Function listener) {
    if (!monitor_) return;
    link::MonitorEvent events[events_per_turn];
    const uint32_t count = monitor_->drain(events, events_per_turn);
    if (count == 0) return;
    static constexpr const char* kinds[] = {"link", "addr", "overrun", "tc"};
    Napi::Array list = Napi::Array::New(env, count);
    for (uint32_t i = 0; i < count; i++) {
      Napi::Object each = Napi::Object::New(env);
      each.Set("kind", kinds[static_cast<size_t>(events[i].kind)]);
      each.Set("on", events[i].on);
      each.Set("index", events[i].index);
      each.Set("device", events[i].name);
      each.Set("addr", link::to_text(events[i].address));
      list.Set(i, each);
    }
    // After a full batch, more events may be waiting. Continue in another turn, so that other work
    // gets its turn first.
    if (count == events_per_turn) {
      doorbell_.NonBlockingCall([this](Napi::Env at, Napi::Function again) {
        if (static_cast<napi_env>(at) != nullptr) hand_over(at, again);
      });
    }
    listener.Call({list});
  }

  Napi::Value close(const Napi::CallbackInfo& info) {
    shut_down();
    return info.Env().Undefined();
  }

  static void on_teardown(void* self) {
    auto* link = static_cast<Link*>(self);
    link->hooked_ = false;
    link->shut_down();
  }

  /** Ends the thread first, so that it cannot ring a doorbell that is being destroyed. */
  void shut_down() {
    announcer_ = Fd();
    if (!monitor_) return;
    monitor_->stop();
    monitor_.reset();
    doorbell_.Abort();
    if (hooked_) napi_remove_env_cleanup_hook(env_, on_teardown, this);
    hooked_ = false;
  }

  link::Engine engine_;
  link::Routes routes_;
  Fd announcer_;
  std::unique_ptr<link::Monitor> monitor_;
  Napi::ThreadSafeFunction doorbell_;
  napi_env env_ = nullptr;
  bool hooked_ = false;
};

/** A packet socket on the event loop; see src/native/frames.ts. */
class FrameSocket : public Napi::ObjectWrap<FrameSocket> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "FrameSocket",
                       {InstanceMethod<&FrameSocket::send>("send"),
                        InstanceMethod<&FrameSocket::release>("release")});
  }

  /**
   * new FrameSocket(index, version, listener, port): with the IP version 0, no port is reserved,
   * and the segments for `port` are copied instead.
   */
  explicit FrameSocket(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<FrameSocket>(info),
        listener_(Napi::Persistent(info[2].As<Napi::Function>())) {
    const int version = info[1].As<Napi::Number>().Int32Value();
    auto port = static_cast<uint16_t>(info[3].As<Napi::Number>().Uint32Value());
    if (version != 0 && !keep(port_, link::reserve_port(version, port))) return;
    if (!keep(tap_, link::open_tap(info[0].As<Napi::Number>().Int32Value(), port))) return;
    uv_loop_t* loop = nullptr;
    napi_get_uv_event_loop(Env(), &loop);
    auto poll = std::make_unique<uv_poll_t>();
    if (const int error = uv_poll_init(loop, poll.get(), tap_.get()); error != 0) {
      fail(-error, "uv_poll_init");
      return;
    }
    poll_ = poll.release();
    poll_->data = this;
    uv_poll_start(poll_, UV_READABLE, [](uv_poll_t* ready, int, int) {
      static_cast<FrameSocket*>(ready->data)->receive();
    });
    uv_unref(reinterpret_cast<uv_handle_t*>(poll_));
    info.This().As<Napi::Object>().Set("port", port);
    Ref();
  }
  ~FrameSocket() override { stop_polling(); }

  /** send(frame): returns whether the kernel has taken it. */
  Napi::Value send(const Napi::CallbackInfo& info) {
    const auto frame = info[0].As<Napi::Uint8Array>();
    return Napi::Boolean::New(Env(), ::send(tap_.get(), frame.Data(), frame.ByteLength(), 0) >= 0);
  }

  /** release(): stops, and returns the descriptor that the caller must close, or -1. */
  Napi::Value release(const Napi::CallbackInfo&) {
    if (poll_ != nullptr) Unref();
    stop_polling();
    port_.reset();
    listener_.Reset();
    return Napi::Number::New(Env(), tap_.release());
  }

 private:
  void fail(int error, const char* call) {
    port_.reset();
    listener_.Reset();
    error_of(Env(), error, call).ThrowAsJavaScriptException();
  }

  bool keep(Fd& place, Result<Fd> opened) {
    if (!opened.ok()) fail(opened.error, opened.call);
    place = std::move(opened.value);
    return opened.ok();
  }

  void receive() {
    const Napi::Env env = Env();
    const Napi::HandleScope scope(env);
    // This handle keeps the object alive, even if the listener releases it.
    const Napi::Object self = Value();
    uint8_t frame[link::frame_max];
    for (uint32_t i = 0; i < events_per_turn && tap_.valid(); i++) {
      const ssize_t size = recv(tap_.get(), frame, sizeof frame, 0);
      if (size < 0) return;
      const auto copy = Napi::Buffer<uint8_t>::Copy(env, frame, static_cast<size_t>(size));
      listener_.Value().MakeCallback(self, {copy});
      if (env.IsExceptionPending()) {
        napi_fatal_exception(env, env.GetAndClearPendingException().Value());
      }
    }
  }

  void stop_polling() {
    if (poll_ == nullptr) return;
    uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(poll_, nullptr)),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_poll_t*>(handle); });
  }

  Napi::FunctionReference listener_;
  Fd port_;
  Fd tap_;
  uv_poll_t* poll_ = nullptr;
};

/** notify(state): returns a boolean. */
Napi::Value notify(const Napi::CallbackInfo& info) {
  return Napi::Boolean::New(info.Env(), link::notify(text_of(info[0])));
}

Napi::Object init(Napi::Env env, Napi::Object exports) {
  exports.Set("Link", Link::define(env));
  exports.Set("FrameSocket", FrameSocket::define(env));
  exports.Set("notify", Napi::Function::New(env, notify, "notify"));
  return exports;
}

}  // namespace

NODE_API_MODULE(link, init)
