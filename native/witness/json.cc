#include "witness/json.h"

#include <nlohmann/json.hpp>

namespace holdfast::witness {

using nlohmann::json;

std::string json_string(const std::string& text) {
  return json(text).dump(-1, ' ', false, json::error_handler_t::replace);
}

std::string json_field(const std::string& document, std::initializer_list<const char*> path) {
  const json parsed = json::parse(document, nullptr, false);
  const json* at = &parsed;
  for (const char* key : path) {
    const auto found = at->find(key);
    if (found == at->end()) return "";
    at = &*found;
  }
  return at->is_string() ? at->get<std::string>() : "";
}

}  // namespace holdfast::witness
