/*
 * The N-API interface of the filter, used by filter.ts and tunnel.ts in src/native. The native code
 * returns error messages as sentences. They become JavaScript errors here, and get their codes
 * there.
 */
#include <bpf/bpf.h>
#include <napi.h>

#include <algorithm>
#include <cstddef>
#include <string>

#include "filter/conntrack.h"
#include "filter/farm_hash.h"
#include "filter/filter.h"
#include "filter/generator.h"
#include "filter/guest.h"
#include "filter/hook.h"
#include "filter/pins.h"
#include "filter/rig.h"
#include "filter/sessions.h"
#include "filter/sockets.h"
#include "filter/tc.h"
#include "filter/tunnel.h"

namespace holdfast::filter {
namespace {

Napi::Value fail(Napi::Env env, const std::string& why) {
  Napi::Error::New(env, why).ThrowAsJavaScriptException();
  return env.Undefined();
}

std::span<const uint8_t> bytes_of(const Napi::Value& value) {
  auto array = value.As<Napi::Uint8Array>();
  return {array.Data(), array.ByteLength()};
}

Napi::Value number(Napi::Env env, uint64_t value) {
  return Napi::Number::New(env, static_cast<double>(value));
}

std::string text_at(const Napi::Object& object, const char* key) {
  return object.Get(key).As<Napi::String>().Utf8Value();
}

/*
 * Runs walk_sockets, walk_conntrack and walk_sessions outside the JavaScript thread, on a copy of
 * the configuration.
 */
class SocketWalk : public Napi::AsyncWorker {
 public:
  SocketWalk(Napi::Env env, Fd socket, Fd conntrack, SessionMemory sessions,
             std::span<const uint8_t> config, WhichSockets which)
      : Napi::AsyncWorker(env),
        promise_(Napi::Promise::Deferred::New(env)),
        socket_(std::move(socket)),
        conntrack_(std::move(conntrack)),
        sessions_(std::move(sessions)),
        config_(config.begin(), config.end()),
        which_(which) {}

  Napi::Promise promise() const { return promise_.Promise(); }

 protected:
  void Execute() override {
    std::string why;
    const auto& config = *reinterpret_cast<const farm_config*>(config_.data());
    if (!walk_sockets(socket_.get(), config, which_, &maps_, &why) ||
        (conntrack_.valid() && !walk_conntrack(conntrack_.get(), config, which_, &maps_, &why)) ||
        (which_ == WhichSockets::all && !walk_sessions(sessions_, config, &maps_, &why))) {
      SetError(why);
    }
  }
  void OnOK() override {
    Napi::Array maps = Napi::Array::New(Env(), maps_.size());
    for (size_t i = 0; i < maps_.size(); i++) {
      auto map = Napi::Uint8Array::New(Env(), maps_[i].size());
      memcpy(map.Data(), maps_[i].data(), maps_[i].size());
      maps.Set(static_cast<uint32_t>(i), map);
    }
    promise_.Resolve(maps);
  }
  void OnError(const Napi::Error& error) override { promise_.Reject(error.Value()); }

 private:
  Napi::Promise::Deferred promise_;
  Fd socket_;
  Fd conntrack_; /* invalid if the filter cannot see these connections */
  SessionMemory sessions_;
  std::vector<uint8_t> config_;
  WhichSockets which_;
  std::vector<BucketMap> maps_;
};

class FilterHandle : public Napi::ObjectWrap<FilterHandle> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "NativeFilter",
                       {InstanceMethod<&FilterHandle::info>("info"),
                        InstanceMethod<&FilterHandle::commit>("commit"),
                        InstanceMethod<&FilterHandle::mend>("mend"),
                        InstanceMethod<&FilterHandle::choose>("choose"),
                        InstanceMethod<&FilterHandle::counters>("counters"),
                        InstanceMethod<&FilterHandle::claim>("claim"),
                        InstanceMethod<&FilterHandle::sockets>("sockets"),
                        InstanceMethod<&FilterHandle::detach>("detach"),
                        InstanceMethod<&FilterHandle::test_run>("testRun"),
                        InstanceMethod<&FilterHandle::set_lease>("setLease"),
                        InstanceMethod<&FilterHandle::set_standby>("setStandby")});
  }

  explicit FilterHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<FilterHandle>(info) {
    Napi::Object given = info[0].As<Napi::Object>();
    OpenOptions options{.device = text_at(given, "device"),
                        .pin_dir = text_at(given, "pinDir"),
                        .hook = text_at(given, "hook"),
                        .object_path = text_at(given, "objectPath"),
                        .tcx = !given.Has("tcx") || given.Get("tcx").ToBoolean()};
    std::string why;
    filter_ = Filter::open(options, &why);
    if (!filter_) fail(info.Env(), why);
  }

 private:
  Napi::Value info(const Napi::CallbackInfo& call) {
    Napi::Env env = call.Env();
    Napi::Object result = Napi::Object::New(env);
    result.Set("device", filter_->device().name);
    result.Set("hook", hook_name(filter_->hook()));
    result.Set("adopted", filter_->adopted());
    const std::string& refused = filter_->object().conntrack_refused;
    if (!refused.empty()) result.Set("conntrackRefused", refused);
    Napi::Array reasons = Napi::Array::New(env);
    for (const std::string& reason : filter_->reasons()) {
      reasons.Set(reasons.Length(), Napi::String::New(env, reason));
    }
    result.Set("reasons", reasons);
    return result;
  }

  /* (config: Uint8Array) => time in ns that copying and activating took. */
  Napi::Value commit(const Napi::CallbackInfo& call) {
    std::string why;
    if (!filter_->commit(bytes_of(call[0]), &why)) return fail(call.Env(), why);
    return number(call.Env(), static_cast<uint64_t>(filter_->last_copy_ns()));
  }

  /* (hook: string, mayReset: boolean). See Filter::choose. */
  Napi::Value choose(const Napi::CallbackInfo& call) {
    filter_->choose(call[0].As<Napi::String>().Utf8Value(), call[1].ToBoolean());
    return call.Env().Undefined();
  }

  /* () => { mended: string[], failed: string, decides: boolean }. See Filter::mend. */
  Napi::Value mend(const Napi::CallbackInfo& call) {
    std::vector<std::string> mended;
    std::string why;
    const bool is_whole = filter_->mend(&mended, &why);
    Napi::Object result = Napi::Object::New(call.Env());
    Napi::Array list = Napi::Array::New(call.Env());
    for (const std::string& what : mended) {
      list.Set(list.Length(), Napi::String::New(call.Env(), what));
    }
    result.Set("mended", list);
    result.Set("failed", is_whole ? "" : why);
    result.Set("decides", filter_->decides());
    return result;
  }

  /*
   * () => Float64Array: the counters of all reasons in order, then accepted and dropped for each
   * rule.
   */
  Napi::Value counters(const Napi::CallbackInfo& call) {
    farm_counters sum;
    std::string why;
    if (!filter_->counters(&sum, &why)) return fail(call.Env(), why);
    auto flat = Napi::Float64Array::New(call.Env(), FARM_REASON_COUNT + 2 * FARM_RULES);
    for (unsigned i = 0; i < FARM_REASON_COUNT; i++) flat[i] = static_cast<double>(sum.reasons[i]);
    for (unsigned i = 0; i < FARM_RULES; i++) {
      flat[FARM_REASON_COUNT + 2 * i] = static_cast<double>(sum.rules[i].accepted);
      flat[FARM_REASON_COUNT + 2 * i + 1] = static_cast<double>(sum.rules[i].dropped);
    }
    return flat;
  }

  /* (vip: number) => { atMs: number, mac: number[] } or null. See Filter::claim. */
  Napi::Value claim(const Napi::CallbackInfo& call) {
    const farm_claim found = filter_->claim(call[0].As<Napi::Number>().Uint32Value());
    if (found.at_ns == 0) return call.Env().Null();
    Napi::Array mac = Napi::Array::New(call.Env(), sizeof found.mac);
    for (uint32_t i = 0; i < sizeof found.mac; i++) {
      mac.Set(i, static_cast<double>(found.mac[i]));
    }
    Napi::Object result = Napi::Object::New(call.Env());
    result.Set("atMs", static_cast<double>(found.at_ns) / 1e6);
    result.Set("mac", mac);
    return result;
  }

  /* (config: Uint8Array, halfOpenOnly?, closingOnly?) => Promise<Uint8Array[]>, one per table. */
  Napi::Value sockets(const Napi::CallbackInfo& call) {
    auto config = bytes_of(call[0]);
    if (config.size() != sizeof(farm_config)) return fail(call.Env(), "wrong size");
    std::string why;
    Fd socket = open_sock_diag(&why);
    if (!socket.valid()) return fail(call.Env(), why);
    Fd conntrack;
    if (filter_->object().conntrack_refused.empty()) {
      conntrack = open_conntrack(&why);
      if (!conntrack.valid()) return fail(call.Env(), why);
    }
    SessionMemory sessions =
        open_sessions(filter_->object(), *reinterpret_cast<const farm_config*>(config.data()));
    WhichSockets which = WhichSockets::all;
    if (call[1].ToBoolean()) which = WhichSockets::half_open;
    if (call[2].ToBoolean()) which = WhichSockets::closing;
    auto* walk = new SocketWalk(call.Env(), std::move(socket), std::move(conntrack),
                                std::move(sessions), config, which);
    Napi::Promise promise = walk->promise();
    walk->Queue(); /* deletes itself when done */
    return promise;
  }

  Napi::Value detach(const Napi::CallbackInfo& call) {
    filter_->detach();
    return call.Env().Undefined();
  }

  /* (program: 'xdp'|'tc'|'host'|'egress', packet, repeat, flags?) => { verdict, ns, packet } */
  Napi::Value test_run(const Napi::CallbackInfo& call) {
    Napi::Env env = call.Env();
    std::string name = call[0].As<Napi::String>().Utf8Value();
    filter_->update_shadow();
    const FarmObject& object = filter_->object();
    const Fd& program = name == "xdp"    ? object.xdp
                        : name == "tc"   ? object.tc
                        : name == "host" ? object.host
                                         : object.egress;
    TestRun run;
    if (call[3].IsNumber()) run.flags = call[3].As<Napi::Number>();
    std::string why;
    if (!filter::test_run(program.get(), bytes_of(call[1]), call[2].As<Napi::Number>(), &run,
                          &why)) {
      return fail(env, why);
    }
    Napi::Object result = Napi::Object::New(env);
    result.Set("verdict", number(env, run.verdict));
    result.Set("ns", number(env, run.ns));
    auto packet = Napi::Uint8Array::New(env, run.packet.size());
    memcpy(packet.Data(), run.packet.data(), run.packet.size());
    result.Set("packet", packet);
    return result;
  }

  /*
   * (slot, until: bigint): sets a lease to a boot time in ns. The agent does not use this, since
   * the heartbeat thread writes its leases.
   */
  Napi::Value set_lease(const Napi::CallbackInfo& call) {
    return set_word(filter_->leases(), call);
  }

  /* (at, word: bigint): does the same for a word of the standby map. */
  Napi::Value set_standby(const Napi::CallbackInfo& call) {
    return set_word(filter_->standby(), call);
  }

  Napi::Value set_word(int map, const Napi::CallbackInfo& call) {
    __u32 at = call[0].As<Napi::Number>();
    bool lossless = false;
    __u64 word = call[1].As<Napi::BigInt>().Uint64Value(&lossless);
    if (bpf_map_update_elem(map, &at, &word, BPF_ANY) != 0) {
      return fail(call.Env(), "no such lease");
    }
    return call.Env().Undefined();
  }

  std::unique_ptr<Filter> filter_;
};

/* Fills a field from a Uint8Array of its size. */
template <typename Field>
void copy_bytes(const Napi::Value& from, Field* to) {
  const auto bytes = bytes_of(from);
  memcpy(to, bytes.data(), std::min(bytes.size(), sizeof *to));
}

TunnelConfig tunnel_config(const Napi::Object& given) {
  TunnelConfig config;
  config.settings.vni = given.Get("vni").As<Napi::Number>();
  copy_bytes(given.Get("token"), &config.settings.token);
  const auto paths = given.Get("paths").As<Napi::Array>();
  for (uint32_t i = 0; i < paths.Length(); i++) {
    const auto each = paths.Get(i).As<Napi::Object>();
    tunnel_path& path = config.paths.emplace_back();
    path.node = each.Get("node").As<Napi::Number>().Uint32Value() % FARM_NODES;
    copy_bytes(each.Get("local"), &path.ends.local);
    copy_bytes(each.Get("remote"), &path.ends.remote);
    if (each.Get("sends").ToBoolean()) config.settings.to[path.node] = path.ends;
  }
  const auto cards = given.Get("cards").As<Napi::Array>();
  for (uint32_t i = 0; i < cards.Length(); i++) {
    const auto each = cards.Get(i).As<Napi::Object>();
    auto& [vip, card] = config.cards.emplace_back();
    card.index = each.Get("index").As<Napi::Number>();
    copy_bytes(each.Get("vip"), &vip);
    copy_bytes(each.Get("mac"), &card.mac);
  }
  return config;
}

/* new NativeTunnel(objectPath, device, config). See Tunnel. */
class TunnelHandle : public Napi::ObjectWrap<TunnelHandle> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "NativeTunnel",
                       {InstanceMethod<&TunnelHandle::runs>("runs"),
                        InstanceMethod<&TunnelHandle::echoed>("echoed"),
                        InstanceMethod<&TunnelHandle::close>("close")});
  }
  explicit TunnelHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<TunnelHandle>(info) {
    std::string why;
    tunnel_ = Tunnel::attach(info[0].As<Napi::String>(), info[1].As<Napi::String>(),
                             tunnel_config(info[2].As<Napi::Object>()), &why);
    if (!tunnel_) fail(info.Env(), why);
  }

 private:
  Napi::Value runs(const Napi::CallbackInfo& call) {
    return Napi::Boolean::New(call.Env(), tunnel_ && tunnel_->runs());
  }

  /* (remote: Uint8Array) => { small: number, full: number } */
  Napi::Value echoed(const Napi::CallbackInfo& call) {
    tunnel_addr remote{};
    copy_bytes(call[0], &remote);
    const tunnel_path path = tunnel_ ? tunnel_->path(remote) : tunnel_path{};
    Napi::Object result = Napi::Object::New(call.Env());
    result.Set("small", path.echoed[0]);
    result.Set("full", path.echoed[1]);
    return result;
  }

  void close(const Napi::CallbackInfo&) { tunnel_.reset(); }

  std::unique_ptr<Tunnel> tunnel_;
};

/* new NativeGuestGuard(objectPath, pinDir, leaseSlot). See GuestGuard. */
class GuestGuardHandle : public Napi::ObjectWrap<GuestGuardHandle> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "NativeGuestGuard",
                       {InstanceMethod<&GuestGuardHandle::attach>("attach"),
                        InstanceMethod<&GuestGuardHandle::is_open>("isOpen")});
  }
  explicit GuestGuardHandle(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<GuestGuardHandle>(info) {
    std::string why;
    guard_ = GuestGuard::load(info[0].As<Napi::String>(), info[1].As<Napi::String>(),
                              info[2].As<Napi::Number>().Uint32Value(), &why);
    if (!guard_) fail(info.Env(), why);
  }

 private:
  void attach(const Napi::CallbackInfo& call) {
    std::string why;
    const Direction direction = call[1].ToBoolean() ? Direction::egress : Direction::ingress;
    if (!guard_->attach(call[0].As<Napi::String>(), direction, &why)) fail(call.Env(), why);
  }
  Napi::Value is_open(const Napi::CallbackInfo& call) {
    return Napi::Boolean::New(call.Env(), guard_->is_open());
  }

  std::unique_ptr<GuestGuard> guard_;
};

/* (pinDir): pins the map of the leases, as opening a filter would. */
void pin_leases_js(const Napi::CallbackInfo& call) {
  const std::string dir = call[0].As<Napi::String>();
  std::string note, why;
  if (!ensure_bpffs(dir, &note, &why) || !open_node_map(dir, lease_map, &why).valid())
    fail(call.Env(), why);
}

/* (name, port) */
void create_vxlan_js(const Napi::CallbackInfo& call) {
  std::string why;
  const auto port = static_cast<uint16_t>(call[1].As<Napi::Number>().Uint32Value());
  if (!create_vxlan(call[0].As<Napi::String>(), port, &why)) fail(call.Env(), why);
}

/* (index) */
void remove_device_js(const Napi::CallbackInfo& call) {
  std::string why;
  if (!remove_device(call[0].As<Napi::Number>(), &why)) fail(call.Env(), why);
}

/* new Generator(objectPath, from, to, device). send(frame, count) => ns per frame. */
class GeneratorHandle : public Napi::ObjectWrap<GeneratorHandle> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "Generator", {InstanceMethod<&GeneratorHandle::send>("send")});
  }
  explicit GeneratorHandle(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<GeneratorHandle>(info) {
    const auto text = [&](size_t i) { return info[i].As<Napi::String>().Utf8Value(); };
    std::string why;
    generator_ = Generator::open(text(0), text(1), text(2), text(3), &why);
    if (!generator_) fail(info.Env(), why);
  }

 private:
  Napi::Value send(const Napi::CallbackInfo& call) {
    std::string why;
    const double took = generator_->send(bytes_of(call[0]), call[1].As<Napi::Number>(), &why);
    return took < 0 ? fail(call.Env(), why) : Napi::Number::New(call.Env(), took);
  }
  std::unique_ptr<Generator> generator_;
};

/* An open program or attachment. Released by close() or by garbage collection. */
class FdHandle : public Napi::ObjectWrap<FdHandle> {
 public:
  static Napi::Function define(Napi::Env env) {
    return DefineClass(env, "NativeFd", {InstanceMethod<&FdHandle::close>("close")});
  }
  explicit FdHandle(const Napi::CallbackInfo& info) : Napi::ObjectWrap<FdHandle>(info) {
    fd_ = std::move(*info[0].As<Napi::External<Fd>>().Data());
  }
  const Fd& fd() const { return fd_; }

 private:
  Napi::Value close(const Napi::CallbackInfo& call) {
    fd_.reset();
    return call.Env().Undefined();
  }
  Fd fd_;
};

struct Instance {
  Napi::FunctionReference fd_class;
};

Napi::Value wrap(Napi::Env env, Fd fd) {
  auto* instance = env.GetInstanceData<Instance>();
  return instance->fd_class.New({Napi::External<Fd>::New(env, &fd)});
}

/* (device) => handle of an XDP program on the device that passes everything. */
Napi::Value attach_pass_js(const Napi::CallbackInfo& call) {
  std::string why;
  Fd link = attach_pass(call[0].As<Napi::String>().Utf8Value(), &why);
  if (!link.valid()) return fail(call.Env(), why);
  return wrap(call.Env(), std::move(link));
}

/* (hashKey, IPv4 address) => bucket. Both arguments are byte arrays. */
Napi::Value bucket_of_js(const Napi::CallbackInfo& call) {
  const auto key = call[0].As<Napi::Uint8Array>();
  const auto addr = call[1].As<Napi::Uint8Array>();
  __u64 words[2] = {};
  __u32 from[4] = {};
  const bool ip4 = addr.ByteLength() == sizeof from[0];
  if (key.ByteLength() != sizeof words || (!ip4 && addr.ByteLength() != sizeof from)) {
    return fail(call.Env(), "a key has 16 bytes, an address 4 or 16");
  }
  memcpy(words, key.Data(), sizeof words);
  memcpy(from, addr.Data(), addr.ByteLength());
  return number(call.Env(), ip4 ? farm_bucket4(words, from[0], 0) : farm_bucket6(words, from, 0));
}

Napi::Value sandbox_js(const Napi::CallbackInfo& call) {
  std::string why;
  return enter_sandbox(&why) ? call.Env().Undefined() : fail(call.Env(), why);
}

Napi::Value set_gro_js(const Napi::CallbackInfo& call) {
  std::string why;
  bool done = set_gro(call[0].As<Napi::String>().Utf8Value(), call[1].As<Napi::Boolean>(), &why);
  return done ? call.Env().Undefined() : fail(call.Env(), why);
}

/* (objectPath, name) => handle of a program. */
Napi::Value load_program_js(const Napi::CallbackInfo& call) {
  std::string why;
  Fd program = load_program(call[0].As<Napi::String>().Utf8Value(),
                            call[1].As<Napi::String>().Utf8Value(), &why);
  if (!program.valid()) return fail(call.Env(), why);
  return wrap(call.Env(), std::move(program));
}

/* (program handle, device, native: boolean) => handle of the link. */
Napi::Value attach_program_js(const Napi::CallbackInfo& call) {
  std::string why;
  Device device;
  Fd link;
  if (read_device(call[1].As<Napi::String>().Utf8Value(), &device, &why)) {
    const Fd& program = FdHandle::Unwrap(call[0].As<Napi::Object>())->fd();
    link = attach_xdp(device, program.get(),
                      call[2].As<Napi::Boolean>() ? Hook::xdp_native : Hook::xdp_generic, &why);
  }
  if (!link.valid()) return fail(call.Env(), why);
  return wrap(call.Env(), std::move(link));
}

Napi::Value attach_at_tc_js(const Napi::CallbackInfo& call) {
  std::string why;
  Device device;
  TcHook hook(Direction::ingress);
  const Fd& program = FdHandle::Unwrap(call[0].As<Napi::Object>())->fd();
  if (!read_device(call[1].As<Napi::String>().Utf8Value(), &device, &why) ||
      hook.attach(device, program.get(), &why) != 0) {
    return fail(call.Env(), why);
  }
  return wrap(call.Env(), hook.link().valid() ? Fd(dup(hook.link().get())) : Fd());
}

/* Sizes, offsets and limits of farm_abi.h, for the test that compares filter-abi.ts with them. */
Napi::Value layout(const Napi::CallbackInfo& call) {
  Napi::Env env = call.Env();
  Napi::Object o = Napi::Object::New(env);
#define FIELD(key, value) o.Set(key, number(env, value))
  FIELD("configSize", sizeof(farm_config));
  FIELD("hashKey", offsetof(farm_config, hash_key));
  FIELD("mac", offsetof(farm_config, mac));
  FIELD("me", offsetof(farm_config, me));
  FIELD("vipCount", offsetof(farm_config, vip_count));
  FIELD("ruleCount", offsetof(farm_config, rule_count));
  FIELD("tableCount", offsetof(farm_config, table_count));
  FIELD("tunnelMtu", offsetof(farm_config, tunnel_mtu));
  FIELD("tunnelIndex", offsetof(farm_config, tunnel_index));
  FIELD("vip4", offsetof(farm_config, vip4));
  FIELD("vip6", offsetof(farm_config, vip6));
  FIELD("vips", offsetof(farm_config, vips));
  FIELD("vipSize", sizeof(farm_vip));
  FIELD("rules", offsetof(farm_config, rules));
  FIELD("ruleSize", sizeof(farm_rule));
  FIELD("macs", offsetof(farm_config, macs));
  FIELD("macSize", sizeof(farm_mac));
  FIELD("stay", offsetof(farm_config, stay));
  FIELD("view", offsetof(farm_config, view));
  FIELD("pledged", offsetof(farm_config, pledged));
  FIELD("flags", offsetof(farm_config, flags));
  FIELD("owner", offsetof(farm_config, owner));
  FIELD("holder", offsetof(farm_config, holder));
  FIELD("buckets", FARM_BUCKETS);
  FIELD("tables", FARM_TABLES);
  FIELD("maxRules", FARM_RULES);
  FIELD("maxVips", FARM_VIPS);
  FIELD("nodes", FARM_NODES);
  FIELD("leases", FARM_LEASES);
#undef FIELD
  Napi::Array reasons = Napi::Array::New(env);
#define REASON(name, text) reasons.Set(reasons.Length(), Napi::String::New(env, #name));
  FARM_REASONS(REASON)
#undef REASON
  o.Set("reasons", reasons);
  return o;
}

Napi::Object init(Napi::Env env, Napi::Object exports) {
  silence_libbpf();
  auto* instance = new Instance();
  instance->fd_class = Napi::Persistent(FdHandle::define(env));
  env.SetInstanceData(instance);
  exports.Set("NativeFilter", FilterHandle::define(env));
  exports.Set("NativeTunnel", TunnelHandle::define(env));
  exports.Set("NativeGuestGuard", GuestGuardHandle::define(env));
  exports.Set("pinLeases", Napi::Function::New(env, pin_leases_js));
  exports.Set("createVxlan", Napi::Function::New(env, create_vxlan_js));
  exports.Set("removeDevice", Napi::Function::New(env, remove_device_js));
  exports.Set("Generator", GeneratorHandle::define(env));
  exports.Set("layout", Napi::Function::New(env, layout));
  exports.Set("bucketOf", Napi::Function::New(env, bucket_of_js));
  exports.Set("attachPass", Napi::Function::New(env, attach_pass_js));
  exports.Set("sandbox", Napi::Function::New(env, sandbox_js));
  exports.Set("setGro", Napi::Function::New(env, set_gro_js));
  exports.Set("loadProgram", Napi::Function::New(env, load_program_js));
  exports.Set("attachProgram", Napi::Function::New(env, attach_program_js));
  exports.Set("attachAtTc", Napi::Function::New(env, attach_at_tc_js));
  return exports;
}

}  // namespace
}  // namespace holdfast::filter

static Napi::Object Init(Napi::Env env, Napi::Object exports) {
  return holdfast::filter::init(env, exports);
}

NODE_API_MODULE(filter, Init)
