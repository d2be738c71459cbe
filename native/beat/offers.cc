#include "beat/offers.h"

#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

namespace holdfast::beat {
namespace {

// The kernel counts lifetimes in seconds. With 1, a short stall would withdraw a healthy route.
constexpr uint32_t lifetime_s = 2;
constexpr int64_t renewal_ns = 500 * ns_per_ms;
// The heartbeat thread wakes nobody, so this one looks whether a lease has begun or been revoked.
constexpr int64_t await_ns = 5 * ns_per_ms;
constexpr int64_t look_ns = 25 * ns_per_ms;
// The rest after each turn with clients keeps a flood from taking up a processor.
constexpr timespec rest{0, 2 * ns_per_ms};
// For all ports together, and well below the usual limit of descriptors.
constexpr size_t max_clients = 256;
constexpr size_t stack_size = 256 * 1024;

bool is_same(const OfferOrder& a, const OfferOrder& b) {
  return a.command.key == b.command.key && a.command.port == b.command.port &&
         std::strcmp(a.command.address, b.command.address) == 0;
}

}  // namespace

int Offers::start() {
  waker_.reset(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!waker_.valid()) return errno;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, stack_size);
  const auto run = [](void* self) -> void* {
    static_cast<Offers*>(self)->loop();
    return nullptr;
  };
  const int error = pthread_create(&thread_, &attributes, run, this);
  pthread_attr_destroy(&attributes);
  started_ = error == 0;
  if (started_) pthread_setname_np(thread_, "offers");
  return error;
}

Offers::~Offers() {
  if (!started_) return;
  stopping_.store(true);
  eventfd_write(waker_.get(), 1);
  pthread_join(thread_, nullptr);
}

void Offers::order(std::vector<OfferOrder> orders) {
  const std::lock_guard lock(mutex_);
  for (OfferOrder& order : orders) {
    if (order.command.wish != OfferWish::unchanged) continue;
    const auto was = std::find_if(orders_.begin(), orders_.end(),
                                  [&](const OfferOrder& other) { return is_same(order, other); });
    order.command.wish = was == orders_.end() ? OfferWish::off : was->command.wish;
  }
  if (orders.empty() && orders_.empty()) return;
  orders_ = std::move(orders);
  ordered_.store(true);
  eventfd_write(waker_.get(), 1);
}

void Offers::loop() {
  while (!stopping_.load()) {
    if (ordered_.exchange(false)) take_orders();
    // Entries that are renewed together also expire together. The kernel would otherwise leave a
    // second between two removals.
    const bool renews = boot_ns() >= renew_at_;
    if (renews) renew_at_ = boot_ns() + renewal_ns;
    int64_t due = INT64_MAX;
    for (Offer& offer : offers_) due = std::min(due, follow(offer, renews));
    if (report_due_) report();
    wait(due);
  }
}

void Offers::take_orders() {
  std::vector<Offer> next;
  {
    const std::lock_guard lock(mutex_);
    for (const OfferOrder& order : orders_) next.push_back({order, nullptr});
  }
  size_t ports = 0;
  for (Offer& offer : next) {
    const OfferOrder order = offer.order;
    const auto was = std::find_if(offers_.begin(), offers_.end(),
                                  [&](const Offer& other) { return is_same(order, other.order); });
    if (was != offers_.end()) {
      offer = std::move(*was);
      offer.order = order;
      offers_.erase(was);
    } else if (order.command.port != 0) {
      offer.port = std::make_unique<HealthPort>(order.address);
    }
    if (offer.port) ports++;
  }
  for (const Offer& ended : offers_) {
    if (!ended.port) device_.withdraw(ended.order.address);
  }
  offers_ = std::move(next);
  if (ports == offers_.size()) device_.close();
  clients_per_port_ = max_clients / std::clamp(ports, size_t{1}, max_clients);
  renew_at_ = 0;
  report_due_ = true;
}

OfferInput Offers::input_of(const Offer& offer) const {
  const CommandOffer& command = offer.order.command;
  // The clock is read first, so that a stall here does not make a running lease look expired.
  OfferInput in{boot_ns(), command.wish == OfferWish::on, 0, INT64_MAX};
  in.agent_until_ns = static_cast<int64_t>(agent_alive_ns_.load()) + agent_deadline_ns_.load();
  if (offer.port) in.pause_ns = offer.port->can_pause() ? port_pause_ns : 0;
  if (command.slot != no_slot) {
    in.lease_end_ns =
        static_cast<int64_t>(__atomic_load_n(leases_ + command.slot, __ATOMIC_ACQUIRE));
  }
  return in;
}

/** Brings an offer up to date and answers its clients. Returns when that is due again. */
int64_t Offers::follow(Offer& offer, bool renews) {
  const OfferInput in = input_of(offer);
  const OfferState was = std::exchange(offer.state, next_offer_state(offer.state, in));
  const bool is_new = offer.state != was;
  if (is_new || renews) {
    const int former = std::exchange(offer.error, enforce(offer, is_new));
    report_due_ = report_due_ || is_new || offer.error != former;
  }
  // An early renewal completes a new IPv6 entry, and aligns its lifetime with the others.
  if (is_new) renew_at_ = std::min(renew_at_, in.now_ns + look_ns);
  if (offer.port && offer.is_active()) offer.port->serve(in.now_ns, clients_per_port_);
  if (!in.wanted) return renew_at_;
  if (offer.state != OfferState::active) return in.now_ns + await_ns;
  return std::min(in.now_ns + look_ns, in.lease_end_ns);
}

int Offers::enforce(Offer& offer, bool is_new) {
  const auto& port = offer.port;
  if (offer.state == OfferState::active) {
    return port ? port->open(boot_ns() + lifetime_s * ns_per_s)
                : device_.renew(offer.order.address, lifetime_s);
  }
  if (offer.state == OfferState::paused) {
    if (port) port->pause();
    return offer.error;
  }
  if (port) port->close();
  if (!port && is_new) device_.withdraw(offer.order.address);
  // A standby finds out now what would fail after a takeover.
  return port ? port->reserve() : device_.prepare();
}

void Offers::report() {
  std::string line = "\n";
  for (const Offer& offer : offers_) {
    const CommandOffer& command = offer.order.command;
    line += std::to_string(command.key) + ' ' + command.address + ' ' +
            std::to_string(command.port) + (offer.is_active() ? " 1 " : " 0 ") +
            std::to_string(offer.error) + ',';
  }
  line += ";\n";
  const ssize_t sent = send(doorbell_, line.data(), line.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  report_due_ = sent != std::ssize(line);
}

void Offers::wait(int64_t until) {
  std::vector<pollfd> polled{{waker_.get(), POLLIN, 0}};
  for (const Offer& offer : offers_) {
    if (offer.port && offer.is_active()) offer.port->watch(polled);
  }
  const timespec timeout = to_timespec(std::max(until - boot_ns(), int64_t{0}));
  if (ppoll(polled.data(), polled.size(), &timeout, nullptr) == 0) return;
  eventfd_t ignored;
  if (eventfd_read(waker_.get(), &ignored) != 0) nanosleep(&rest, nullptr);
}

}  // namespace holdfast::beat
