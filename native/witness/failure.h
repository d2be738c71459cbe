#pragma once
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

/** The errors of the commands `join` and `list`, with the codes and sentences of src/errors. */
namespace holdfast::witness {

struct Failure {
  std::string code;
  std::string message;
  std::string hint;
  int exit = 1;
};

/** The result of a step, which is empty if it has succeeded. */
using Trouble = std::optional<Failure>;

using Placeholders = std::initializer_list<std::pair<std::string_view, std::string>>;

/** Returns the error with this code, which must be in the table of failure.cc. */
Failure failure(std::string_view code, Placeholders values = {});

/** Prints an error to stderr as `holdfast` does, and returns its exit code. */
int report(const Failure& error, bool as_json);

}  // namespace holdfast::witness
