#pragma once
#include <initializer_list>
#include <string>

/** JSON for the commands. Only json.cc includes the library, which takes seconds to compile. */
namespace holdfast::witness {

/** Returns a text as a JSON string. Bytes that are not UTF-8 are replaced. */
std::string json_string(const std::string& text);

/** Returns the string at a path of keys, or an empty one if the document has none there. */
std::string json_field(const std::string& document, std::initializer_list<const char*> path);

}  // namespace holdfast::witness
