#include <string>

#include "beat/health_request.h"
#include "test/fuzz/input.h"

/** Compares the reader of a health port, which gets pieces, with a search in the whole request. */
using namespace holdfast::fuzzing;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr std::string_view words[] = {"", " HTTP", "/1.", "\r\n"};
  Input input(data, size);
  holdfast::beat::HealthRequest request;
  std::string whole;
  int answers = 0;
  while (!input.empty()) {
    const auto choice = input.take<uint8_t>();
    std::vector<uint8_t> piece(words[choice % 4].begin(), words[choice % 4].end());
    for (const uint8_t byte : input.bytes(choice / 4)) piece.push_back(byte);
    answers += request.take(piece);
    std::remove_copy(piece.begin(), piece.end(), std::back_inserter(whole), '\r');
    const bool is_complete = whole.find("\n\n", whole.find(" HTTP/1.")) != std::string::npos;
    must(answers == (is_complete ? 1 : 0), "a request is answered once, as soon as it is complete");
  }
  return 0;
}
