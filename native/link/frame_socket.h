#pragma once
#include <napi.h>

namespace holdfast::link {

/** Returns the class FrameSocket, which src/native/frames.ts describes. */
Napi::Function define_frame_socket(Napi::Env env);

}  // namespace holdfast::link
