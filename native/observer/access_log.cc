#include "observer/access_log.h"

#include <fcntl.h>

#include <cerrno>
#include <utility>

#include "common/fd.h"
#include "observer/text.h"

namespace holdfast::observer {
namespace {

/** A directory with so many lines is recorded as a whole. Inner ones reach their limit first. */
size_t lines_max(size_t depth) {
  return size_t{32768} >> std::min(depth, size_t{7});
}

std::string printable(std::string path) {
  std::ranges::replace_if(
      path, [](unsigned char letter) { return letter < ' '; }, '?');
  return path;
}

}  // namespace

AccessLog::AccessLog(std::string file) : file_(std::move(file)) {
  const std::string text = content_of(Fd(open(file_.c_str(), O_RDONLY | O_CLOEXEC)).get());
  // A power cut has torn the last line. The zero tells readers to skip it.
  if (!text.empty() && text.back() != '\n') unsaved_ = {'\0', '\n'};
  for (const std::string& line : split(text + unsaved_, '\n')) {
    if (line == "start" || line == "gap") is_complete_ = line == "start";
    admit(line);
  }
}

void AccessLog::add(bool is_write, const std::string& path, const std::string& given) {
  std::string line = (is_write ? "write " : "read ") + printable(path);
  if (!is_write && given.starts_with('/') && given != path && !path.ends_with("/*")) {
    line += '\t' + printable(given);
  }
  if (const std::string news = admit(line); !news.empty()) unsaved_ += news + '\n';
}

std::string AccessLog::admit(const std::string& line) {
  if (lines_.contains(line)) return "";
  std::vector<std::string> folders;
  const size_t end = line.find('\t');
  for (size_t at = 0; (at = line.find('/', at)) < end;) {
    folders.push_back(line.substr(0, ++at));
    if (lines_.contains(folders.back() + '*')) return "";
  }
  std::string news = line;
  for (size_t depth = 0; depth < folders.size(); depth++) {
    if (++counts_[folders[depth]] >= lines_max(depth)) news = folders[depth] + '*';
  }
  // What is recorded as a whole counts once for the directories around it.
  if (news.ends_with("/*")) {
    const std::string whole = news.substr(0, news.size() - 1);
    for (const std::string& outer : folders) {
      if (outer.size() < whole.size()) counts_[outer] -= counts_[whole] - 1;
    }
  }
  lines_.insert(news);
  return news;
}

void AccessLog::set_complete(bool is_complete) {
  if (std::exchange(is_complete_, is_complete) == is_complete) return;
  unsaved_ += is_complete ? "start\n" : "gap\n";
}

int AccessLog::save() {
  if (unsaved_.empty()) return 0;
  const Fd file(open(file_.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  while (!unsaved_.empty()) {
    const ssize_t count = file.valid() ? write(file.get(), unsaved_.data(), unsaved_.size()) : -1;
    if (count < 0) return errno;
    unsaved_.erase(0, static_cast<size_t>(count));
  }
  return 0;
}

}  // namespace holdfast::observer
