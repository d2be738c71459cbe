#pragma once
#include <pthread.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "beat/command.h"
#include "beat/health_port.h"
#include "beat/offer_device.h"
#include "beat/offer_rule.h"

namespace holdfast::beat {

struct OfferOrder {
  CommandOffer command;
  SocketAddress address;
};

/**
 * Keeps the offers by which this server asks for clients: health ports and the entries of
 * `holdfast0` (docs/internals/offers.md). They have a thread of their own, because neither
 * strangers on a port nor the kernel's routing lock may delay heartbeats or the keeper. The public
 * functions are for the main thread.
 */
class Offers {
 public:
  Offers(const std::atomic<uint64_t>& agent_alive_ns, int doorbell)
      : agent_alive_ns_(agent_alive_ns), doorbell_(doorbell) {}
  ~Offers();

  /** Starts the thread. Returns 0 or an errno. */
  int start();
  /** Replaces all orders. Offers that are ordered again continue without a gap. */
  void order(std::vector<OfferOrder> orders);
  void set_agent_deadline(int64_t ns) { agent_deadline_ns_.store(ns); }
  /** Returns the max_slots words to which the heartbeat thread copies the ends of the leases. */
  uint64_t* leases() { return leases_; }

 private:
  struct Offer {
    OfferOrder order;
    std::unique_ptr<HealthPort> port;  // null for an entry
    OfferState state = OfferState::withdrawn;
    int error = 0;

    bool is_active() const { return state == OfferState::active && error == 0; }
  };

  void loop();
  void take_orders();
  OfferInput input_of(const Offer& offer) const;
  int64_t follow(Offer& offer, bool renews);
  int enforce(Offer& offer, bool is_new);
  void report();
  void wait(int64_t until);

  const std::atomic<uint64_t>& agent_alive_ns_;
  const int doorbell_;
  std::atomic<int64_t> agent_deadline_ns_{0};
  uint64_t leases_[max_slots] = {};
  std::mutex mutex_;
  std::vector<OfferOrder> orders_;  // guarded by mutex_
  std::atomic<bool> ordered_{false};
  std::atomic<bool> stopping_{false};
  Fd waker_;
  pthread_t thread_{};
  bool started_ = false;
  // The rest belongs to the thread.
  std::vector<Offer> offers_;
  OfferDevice device_;
  size_t clients_per_port_ = 0;
  int64_t renew_at_ = 0;
  bool report_due_ = false;
};

}  // namespace holdfast::beat
