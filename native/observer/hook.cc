#include "observer/hook.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <sys/mman.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

#include "observer/text.h"

namespace holdfast::observer {

int Hook::attach(const char* file, const char* program, uint64_t root_cgroup) {
  std::unique_ptr<bpf_object, void (*)(bpf_object*)> object(bpf_object__open(file),
                                                            bpf_object__close);
  if (!object) return errno;
  bpf_program* chosen = bpf_object__find_program_by_name(object.get(), program);
  if (chosen == nullptr) return ENOENT;
  bpf_program* one;
  bpf_object__for_each_program(one, object.get()) bpf_program__set_autoload(one, one == chosen);
  if (bpf_object__load(object.get()) != 0 || bpf_program__attach(chosen) == nullptr) return errno;

  object_ = object.release();
  void* shared = mmap(nullptr, sizeof(observer_state), PROT_READ | PROT_WRITE, MAP_SHARED,
                      bpf_object__find_map_fd_by_name(object_, ".data"), 0);
  if (shared == MAP_FAILED) return errno;
  state_ = static_cast<observer_state*>(shared);
  state_->root_cgroup = root_cgroup;
  const int events = bpf_object__find_map_fd_by_name(object_, "events");
  ring_ = ring_buffer__new(events, deliver, this, nullptr);
  return ring_ == nullptr ? errno : 0;
}

int Hook::observe(const std::set<__u64>& stems) {
  const int map = bpf_object__find_map_fd_by_name(object_, "stems");
  const uint8_t yes = 1;
  for (const __u64 stem : std::exchange(stems_, stems)) {
    if (!stems.contains(stem)) bpf_map_delete_elem(map, &stem);
  }
  for (const __u64 stem : stems) {
    if (bpf_map_update_elem(map, &stem, &yes, BPF_NOEXIST) != 0 && errno != EEXIST) return errno;
  }
  __atomic_fetch_add(&state_->epoch, 1, __ATOMIC_RELEASE);
  return 0;
}

bool Hook::drain() {
  ring_buffer__consume(ring_);
  const uint64_t lost = state_->lost;
  return std::exchange(lost_, lost) == lost;
}

int Hook::fd() const {
  return ring_buffer__epoll_fd(ring_);
}

int Hook::deliver(void* self, void* data, size_t) {
  const auto* event = static_cast<const observer_event*>(data);
  const auto texts = split({event->text, event->length}, '\0');
  if (texts.size() < 3) return 0;
  std::string path;
  for (size_t at = texts.size(); at-- > 2;) path += '/' + texts[at];
  static_cast<Hook*>(self)->on_access_(
      {texts[0], event->device, path, texts[1], event->is_write != 0});
  return 0;
}

}  // namespace holdfast::observer
