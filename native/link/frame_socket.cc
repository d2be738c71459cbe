#include "link/frame_socket.h"

#include <linux/filter.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <sys/socket.h>
#include <uv.h>

#include <cerrno>
#include <cstring>
#include <span>

#include "common/fd.h"
#include "common/result.h"
#include "filter/farm_abi.h"

namespace holdfast::link {
namespace {

/** Other work gets its turn after this many frames. */
constexpr int frames_per_turn = 32;
/** The kernel may have merged several segments into one frame. */
constexpr size_t frame_max = 66'000;

template <typename T>
bool set_option(const Fd& fd, int level, int name, const T& value) {
  return setsockopt(fd.get(), level, name, &value, sizeof value) == 0;
}

bool attach(const Fd& fd, std::span<sock_filter> program) {
  const sock_fprog whole{static_cast<uint16_t>(program.size()), program.data()};
  return set_option(fd, SOL_SOCKET, SO_ATTACH_FILTER, whole);
}

/**
 * Reserves a TCP port by a listener that drops every segment. Without it, the kernel would reset
 * a connection that is made of raw frames.
 */
Result<Fd> reserve_port(int family, uint16_t& port) {
  Fd fd(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Result<Fd>::failure(errno, "socket");
  sock_filter drop[] = {BPF_STMT(BPF_RET | BPF_K, 0)};
  if (!attach(fd, drop) || !set_option(fd, SOL_SOCKET, SO_MARK, FARM_PROBE_MARK)) {
    return Result<Fd>::failure(errno, "setsockopt");
  }
  // The port is at the same place in the addresses of both families.
  sockaddr_in6 address{};
  socklen_t size = sizeof address;
  if (listen(fd.get(), 0) != 0 ||
      getsockname(fd.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0) {
    return Result<Fd>::failure(errno, "listen");
  }
  port = ntohs(address.sin6_port);
  return Result<Fd>::success(std::move(fd));
}

/**
 * Opens a socket that sees frames before tc does: ARP, neighbour discovery, echo replies, and TCP
 * to `port`.
 */
Result<Fd> open_tap(int index, uint16_t port) {
  constexpr uint16_t byte = BPF_LD | BPF_B | BPF_ABS;
  constexpr uint16_t half = BPF_LD | BPF_H | BPF_ABS;
  constexpr uint16_t equals = BPF_JMP | BPF_JEQ | BPF_K;
  constexpr uint32_t after_ip4 = ETH_HLEN + 20;
  constexpr uint32_t after_ip6 = ETH_HLEN + 40;
  sock_filter program[] = {
      /* 0 */ BPF_STMT(half, 12),
      /* 1 */ BPF_JUMP(equals, ETHERTYPE_ARP, 18, 0),
      /* 2 */ BPF_JUMP(equals, ETHERTYPE_IP, 0, 7),
      /* 3 */ BPF_STMT(byte, ETH_HLEN + 9),
      /* 4 */ BPF_JUMP(equals, IPPROTO_TCP, 0, 2),
      /* 5 */ BPF_STMT(half, after_ip4 + 2),
      /* 6 */ BPF_JUMP(equals, port, 13, 14),
      /* 7 */ BPF_JUMP(equals, IPPROTO_ICMP, 0, 13),
      /* 8 */ BPF_STMT(byte, after_ip4),
      /* 9 */ BPF_JUMP(equals, ICMP_ECHOREPLY, 10, 11),
      /* 10 */ BPF_JUMP(equals, ETHERTYPE_IPV6, 0, 10),
      /* 11 */ BPF_STMT(byte, ETH_HLEN + 6),
      /* 12 */ BPF_JUMP(equals, IPPROTO_TCP, 0, 2),
      /* 13 */ BPF_STMT(half, after_ip6 + 2),
      /* 14 */ BPF_JUMP(equals, port, 5, 6),
      /* 15 */ BPF_JUMP(equals, IPPROTO_ICMPV6, 0, 5),
      /* 16 */ BPF_STMT(byte, after_ip6),
      /* 17 */ BPF_JUMP(equals, ICMP6_ECHO_REPLY, 2, 0),
      /* 18 */ BPF_JUMP(equals, ND_NEIGHBOR_SOLICIT, 1, 0),
      /* 19 */ BPF_JUMP(equals, ND_NEIGHBOR_ADVERT, 0, 1),
      /* 20 */ BPF_STMT(BPF_RET | BPF_K, frame_max),
      /* 21 */ BPF_STMT(BPF_RET | BPF_K, 0),
  };
  Fd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return Result<Fd>::failure(errno, "socket");
  if (!attach(fd, program) || !set_option(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)) {
    return Result<Fd>::failure(errno, "setsockopt");
  }
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_ALL);
  address.sll_ifindex = index;
  if (bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    return Result<Fd>::failure(errno, "bind");
  }
  return Result<Fd>::success(std::move(fd));
}

class FrameSocket : public Napi::ObjectWrap<FrameSocket> {
 public:
  /** new FrameSocket(index, family, listener): with the family 0, no port is reserved. */
  explicit FrameSocket(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<FrameSocket>(info),
        listener_(Napi::Persistent(info[2].As<Napi::Function>())) {
    const int family = info[1].As<Napi::Number>().Int32Value();
    uint16_t port = 0;
    if (family != 0 && !keep(port_, reserve_port(family == 4 ? AF_INET : AF_INET6, port))) return;
    if (!keep(tap_, open_tap(info[0].As<Napi::Number>().Int32Value(), port))) return;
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
    Napi::Error::New(Env(), std::string(call) + ": " + strerror(error))
        .ThrowAsJavaScriptException();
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
    uint8_t frame[frame_max];
    for (int i = 0; i < frames_per_turn && tap_.valid(); i++) {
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

}  // namespace

Napi::Function define_frame_socket(Napi::Env env) {
  return FrameSocket::DefineClass(env, "FrameSocket",
                                  {FrameSocket::InstanceMethod<&FrameSocket::send>("send"),
                                   FrameSocket::InstanceMethod<&FrameSocket::release>("release")});
}

}  // namespace holdfast::link
